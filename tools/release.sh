#!/usr/bin/env bash
# Makes a release: both tarballs, Debian packages, RPMs, container images and bills of materials for amd64 and arm64, the source, the install
# script and SHA256SUMS. Needs root and Go.
#
#   tools/release.sh [--amd64-only] [DIR]        (default: build/dist)
#
# Each is built in a new Debian 13, so its libraries have all updates. A commit tagged vVERSION gets the plain version.
# TRIREME_SIGNING_KEY names the private RSA or ECDSA key that signs the checksums for `trireme upgrade`.
set -euo pipefail
key=${TRIREME_SIGNING_KEY:+$(realpath -e "$TRIREME_SIGNING_KEY")}
cd "$(dirname "$0")/.."
architectures=(amd64 arm64)
if [ "${1:-}" = --amd64-only ]; then
  architectures=(amd64)
  shift
fi
output=${1:-build/dist}
[ -z "$(git status --porcelain)" ] || { echo "Commit your changes first: the program names the commit that it is built from" >&2; exit 1; }
[ -z "$(ls -A "$output" 2>/dev/null)" ] || { echo "$output is not empty" >&2; exit 1; }
for arch in "${architectures[@]}"; do
  tools/package.sh --fresh --full --release trixie --arch "$arch" --output "$output"
  tools/container_image.sh "$output"/trireme_*_linux_"$arch".tar.gz
done
tarball=$(basename "$output"/trireme_*_linux_amd64.tar.gz)
name=${tarball%_linux_*}
version=$(build/roots/trixie-amd64/trireme/build/optimized/portable/trireme version)
commit=$(git rev-parse HEAD)
[[ $version == *"(commit ${commit:0:8})" ]] || { echo "The program does not name the commit ${commit:0:8}. It says: $version" >&2; exit 1; }
git archive --prefix="$name/" HEAD | gzip -9n >"$output/${name}_source.tar.gz"
echo "$(realpath "$output")/${name}_source.tar.gz"
cp packaging/install.sh "$output/"
cd "$output"
sha256sum -- trireme* install.sh >SHA256SUMS
echo "$PWD/SHA256SUMS"
if [ -n "$key" ]; then
  openssl dgst -sha256 -sign "$key" -out SHA256SUMS.sig SHA256SUMS
  echo "$PWD/SHA256SUMS.sig"
fi
