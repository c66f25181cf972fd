#!/usr/bin/env bash
# Builds Debian packages from the finished release build, by default for the Debian release and processor that this runs on:
#
#   trireme_VERSION_ARCH.deb              the program, its service, settings and documents
#   trireme-components_VERSION_all.deb    a program's name, a unit and a file of flags for each component
#   trireme-dbgsym_VERSION_ARCH.deb       the program's symbols and line tables, for reading a crash's backtrace
#
#   tools/package.sh [--program FILE] [--version VERSION] [--output DIR] [--release bookworm|trixie] [--arch arm64]
#
# They go to build/packages (or DIR), and their paths are printed. The program is build/release/bin/trireme, which is built
# when it is missing. The version is that of CMakeLists.txt, with the time and name of the commit.
# Packages for another release or processor are built, as root, in a clean Debian below build/roots (tools/in_debian.sh).
set -euo pipefail
cd "$(dirname "$0")/.."
program=""
own_release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
release=$own_release
own_arch=$(dpkg --print-architecture)
arch=$own_arch
output=build/packages
version=""
while [ $# -gt 0 ]; do
  case "$1" in
    --program) program=$2 ;;
    --version) version=$2 ;;
    --output) output=$2 ;;
    --release) release=$2 ;;
    --arch) arch=$2 ;;
    *) echo "usage: $0 [--program FILE] [--version VERSION] [--output DIR] [--release NAME] [--arch arm64]" >&2; exit 2 ;;
  esac
  shift 2
done

preset=release
cross=()
if [ "$arch" != "$own_arch" ]; then
  [ "$arch" = arm64 ] || { echo "Only arm64 can be cross-compiled; build for $arch on such a machine" >&2; exit 2; }
  preset=arm64
  cross=(arm64)
fi
mkdir -p "$output"
output=$(cd "$output" && pwd)

if [ "$release/$arch" != "$own_release/$own_arch" ] && [ -z "${TRIREME_IN_DEBIAN:-}" ]; then
  root=build/roots/$release-$arch
  packages=$(tools/in_debian.sh "$release" "$root" tools/package.sh --arch "$arch" ${version:+--version "$version"})
  for package in $packages; do
    mv "$root$package" "$output/"
    echo "$output/${package##*/}"
  done
  exit
fi

tools/install_deps.sh package >&2
# In a clean Debian the program of the run before may be out of date.
if [ -z "$program" ] && { [ ! -x "build/$preset/bin/trireme" ] || [ -n "${TRIREME_IN_DEBIAN:-}" ]; }; then
  tools/install_deps.sh build "${cross[@]}" >&2
  tools/build.sh "$preset" trireme >&2
fi
program=${program:-build/$preset/bin/trireme}

commit_time=$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CMakeLists.txt)
if [ -z "$version" ]; then
  version=$(sed -nE 's/^project\(trireme VERSION ([0-9.]+).*/\1/p' CMakeLists.txt)
  # "~": what comes before that version's release. Packages of a later Debian release count as newer, since they need its libraries.
  if commit=$(git rev-parse --short=8 HEAD 2>/dev/null); then
    version+="~git$(date -u -d "@$commit_time" +%Y%m%d.%H%M%S).$commit"
  fi
  version+="+deb$(. /etc/os-release && echo "${VERSION_ID:-0}")"
fi

work=$(mktemp -d "$output/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
source=$work/trireme
cp -r packaging "$source"
mkdir "$source/docs" "$source/examples"
cp docs/*.md "$source/docs/"
cp deploy/examples/* "$source/examples/"
cp "$program" "$source/trireme"
cat >"$source/debian/changelog" <<CHANGES
trireme ($version) unstable; urgency=medium

  * Built from the sources of this version.

 -- Trireme maintainers <trireme@localhost>  $(date -u -R -d "@$commit_time")
CHANGES

# What it would check for is a compiler, which a finished program needs no more.
if ! (cd "$source" && DEB_BUILD_OPTIONS=nocheck SOURCE_DATE_EPOCH=$commit_time \
      dpkg-buildpackage --build=binary --host-arch="$arch" --no-sign --no-check-builddeps) >"$work/log" 2>&1; then
  tail -n 40 "$work/log" >&2
  echo "The package could not be built" >&2
  exit 1
fi
for package in "$work"/*.deb; do
  mv "$package" "$output/"
  echo "$output/${package##*/}"
done
