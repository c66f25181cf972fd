name: check
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        include:
          - {debian: "12", part: all}
          - {debian: "13", part: all}
          - {debian: "12", part: long packages differential storms}
          - {debian: "12", part: asan}
          - {debian: "12", part: tsan}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The linters and the upgrade tests read the history.
          persist-credentials: false
      # For upstream's programs, Helm and ruff. CI fails if a test is skipped for lack of them.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/cache
          key: ${{ matrix.debian }}-${{ matrix.part }}-${{ github.sha }}
          restore-keys: ${{ matrix.debian }}-${{ matrix.part }}-
      # The container has no modules to load.
      - run: sudo modprobe --all br_netfilter overlay
      # The sanitizers of clang 14 crash at random with more bits of address randomization.
      - if: endsWith(matrix.part, 'san')
        run: sudo sysctl vm.mmap_rnd_bits=28
      # The tests make namespaces and run containers, and containerd needs a /tmp that is not an overlay.
      - run: |
          docker run --privileged --init --env CI --volume /tmp --volume "$PWD:/trireme" --workdir /trireme \
            --volume "$RUNNER_TEMP/cache:/root/.cache" --volume "$(command -v micromamba):/usr/local/bin/micromamba" debian:${{ matrix.debian }} sh -ec '
              apt-get update && apt-get install -y --no-install-recommends git ca-certificates procps
              git config --global --add safe.directory /trireme
              ./check ${{ matrix.part }}'
          sudo chown -R "$USER" "$RUNNER_TEMP/cache"
