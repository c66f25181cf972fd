# Runs the gate on a tag, and makes a draft release. The repository's secret TRIREME_SIGNING_KEY holds the private key (docs/upgrading.md).
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    uses: ./.github/workflows/gate-part.yml
    with:
      part: release
  parts:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag is the program's version
        run: grep -F "kRelease = \"${GITHUB_REF_NAME#v}\"" src/base/version.h
      # The conformance suite and its images are not available here.
      - id: list
        run: echo "names=$(tools/gate.py --list --without release --without conformance)" >>"$GITHUB_OUTPUT"
  check:
    needs: [build, parts]
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    uses: ./.github/workflows/gate-part.yml
    with:
      part: ${{ matrix.part }}
  publish:
    needs: check
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          path: build/gate
          merge-multiple: true
      - run: tools/gate.py --show --without conformance >build/gate/dist/gate-record.md
      # In a job of its own, so that nothing of the build can read the key.
      - name: Sign the checksums
        env:
          KEY: ${{ secrets.TRIREME_SIGNING_KEY }}
        shell: bash
        run: openssl dgst -sha256 -sign <(printenv KEY) -out build/gate/dist/SHA256SUMS.sig build/gate/dist/SHA256SUMS
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --draft --notes-file docs/release-notes.md build/gate/dist/*
