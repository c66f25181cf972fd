# Makes a draft release from a tag. The repository's secret TRIREME_SIGNING_KEY holds the private key (docs/upgrading.md).
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:13
      options: --privileged --init --volume /tmp # The build roots need mounts.
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates gh openssl
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5 # For the shipped programs.
        with:
          go-version: "1.26"
          check-latest: true
          cache: false
      - run: git config --global --add safe.directory "$PWD"
      - name: Check that the tag is the program's version
        run: grep -F "kRelease = \"${GITHUB_REF_NAME#v}\"" src/base/version.h
      - run: tools/release.sh build/dist
      # In a step of its own, so that nothing of the build can read the key.
      - name: Sign the checksums
        env:
          KEY: ${{ secrets.TRIREME_SIGNING_KEY }}
        shell: bash
        run: openssl dgst -sha256 -sign <(printenv KEY) -out build/dist/SHA256SUMS.sig build/dist/SHA256SUMS
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --draft --notes-file docs/release-notes.md build/dist/*
