# Runs one part of the release gate (docs/releasing.md), and keeps its result as an artifact.
name: gate-part
on:
  workflow_call:
    inputs:
      part:
        type: string
        required: true
jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The linters and the upgrade tests read the history.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-go@v5 # For the shipped programs.
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-java@v4 # This and Rust are for the client libraries, which need newer ones than Debian has.
        with:
          distribution: temurin
          java-version: "25"
      - run: rustup toolchain install 1.100 --profile minimal
      - if: inputs.part != 'release'
        uses: actions/download-artifact@v4
        with:
          name: release
          path: build/gate
      # The container has no modules to load, and clang's sanitizers crash with more bits of address randomization.
      - run: sudo modprobe --all br_netfilter overlay && sudo sysctl vm.mmap_rnd_bits=28
      - env:
          PART: ${{ inputs.part }}
        run: |
          docker run --privileged --init --env PART --volume /tmp --volume "$PWD:/trireme" --workdir /trireme \
            --volume "$JAVA_HOME:/opt/java" --env JAVA_HOME=/opt/java --volume "$(rustc +1.100 --print sysroot):/opt/rust" \
            --volume "$(go env GOROOT):/usr/local/go" --volume "$(command -v micromamba):/usr/local/bin/micromamba" debian:13 sh -ec '
              apt-get update && apt-get install -y --no-install-recommends git ca-certificates procps python3
              [ "$PART" != clients ] || apt-get install -y --no-install-recommends python3-pip python3-venv maven
              git config --global --add safe.directory "*"
              PATH=/usr/local/go/bin:/opt/java/bin:/opt/rust/bin:$PATH tools/gate.py "$PART"'
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.part }}
          # The first pattern also makes build/gate the artifact's root.
          path: |
            build/gate/${{ inputs.part == 'release' && 'dist' || 'nothing' }}
            build/gate/record/${{ inputs.part }}.*
