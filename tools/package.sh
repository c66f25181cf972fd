#!/usr/bin/env bash
# Packs the portable program, by default for the processor that this runs on:
#
#   trireme_VERSION_linux_ARCH.tar.gz     the program, its other names and documents, for /opt/kubernetes/bin
#   trireme_VERSION_ARCH.deb              the program, its service, settings and documents
#   trireme-components_VERSION_all.deb    a program's name, a unit and a file of flags for each component
#   trireme_VERSION_ARCH.cdx.json         the bill of materials (CycloneDX), which the tarball and the package have too
#   trireme-dbgsym_VERSION_ARCH.deb       the program's symbols and line tables, for reading a crash's backtrace
#
#   tools/package.sh [--program FILE] [--version VERSION] [--output DIR] [--release bookworm|trixie] [--arch arm64] [--fresh] [--full]
#
# --full needs Go, and adds the files of tools/package_full.sh.
# They go to build/packages (or DIR), and their paths are printed. The program is build/release/portable/trireme, which is
# brought up to date first. It needs glibc 2.34 or later.
# Packages for another release or processor are built, as root, in a clean Debian below build/roots (tools/in_debian.sh),
# and are fully optimized. --fresh always builds that way, and makes that Debian again, with all its updates.
set -euo pipefail
cd "$(dirname "$0")/.."
program=""
own_release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
release=$own_release
own_arch=$(dpkg --print-architecture)
arch=$own_arch
output=build/packages
version=""
fresh=""
full=""
while [ $# -gt 0 ]; do
  case "$1" in
    --program) program=$2 ;;
    --version) version=$2 ;;
    --output) output=$2 ;;
    --release) release=$2 ;;
    --arch) arch=$2 ;;
    --fresh) fresh=yes; shift; continue ;;
    --full) full=yes; shift; continue ;;
    *) echo "usage: $0 [--program FILE] [--version VERSION] [--output DIR] [--release NAME] [--arch arm64] [--fresh] [--full]" >&2; exit 2 ;;
  esac
  shift 2
done

preset=${TRIREME_IN_DEBIAN:+optimized}
preset=${preset:-release}
cross=()
if [ "$arch" != "$own_arch" ]; then
  [ "$arch" = arm64 ] || { echo "Only arm64 can be cross-compiled; build for $arch on such a machine" >&2; exit 2; }
  preset=arm64
  cross=(arm64)
fi
mkdir -p "$output"
output=$(cd "$output" && pwd)

if [[ ($release/$arch != "$own_release/$own_arch" || -n $fresh) && -z ${TRIREME_IN_DEBIAN:-} ]]; then
  root=build/roots/$release-$arch
  [ -z "$fresh" ] || rm -rf --one-file-system "$root"
  packages=$(tools/in_debian.sh "$release" "$root" tools/package.sh --arch "$arch" ${version:+--version "$version"} ${full:+--full})
  for package in $packages; do
    mv "$root$package" "$output/"
    echo "$output/${package##*/}"
  done
  exit
fi

tools/install_deps.sh package >&2
[ -z "$full" ] || tools/install_deps.sh programs "${cross[@]}" >&2
if [ -z "$program" ]; then
  tools/install_deps.sh build "${cross[@]}" >&2
  tools/build.sh "$preset" portable >&2
  program=build/$preset/portable/trireme
  [ -s "build/$preset/src/console/bundle" ] || { echo "A package needs the console: see build/$preset/src/console/bundle.log" >&2; exit 1; }
fi

too_new=$(readelf --wide --version-info --dyn-syms "$program" | grep -oE '\w*@?GLIBC_(ABI\w+|2\.(3[5-9]|[4-9][0-9]))' | sort -u || true)
if [ -f "$program.map" ] && [ -n "$too_new" ]; then
  echo "The program needs more than glibc 2.34; add to tools/older_glibc.c:" "$too_new" >&2
  exit 1
fi

commit_time=$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CMakeLists.txt)
if [ -z "$version" ]; then
  version=$(sed -nE 's/.* kRelease = "([0-9.]+)".*/\1/p' src/base/version.h)
  # "~": what comes before that version's release.
  if commit=$(git rev-parse --short=8 HEAD 2>/dev/null) && ! git tag --points-at HEAD | grep -qxF "v$version"; then
    version+="~git$(date -u -d "@$commit_time" +%Y%m%d.%H%M%S).$commit"
  fi
fi

work=$(mktemp -d "$output/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
source=$work/trireme
cp -r packaging "$source"
tools/ship_manual.py "$source"
cp "$program" "$source/trireme"
${cross:+qemu-aarch64} "$program" manual "$source/share"
if [ -f "$program.map" ]; then
  build=$(dirname "$program")/..
  tools/licences.sh "${cross:+aarch64-linux-gnu-}g++" "$build" "$source/docs/licences"
  ${cross:+qemu-aarch64} "$program" version -o json |
    tools/libraries.py sbom "${cross:+aarch64-linux-gnu-}g++" "$build" "$version" "$commit_time" >"$source/docs/licences/sbom.cdx.json"
  cp "$source/docs/licences/sbom.cdx.json" "$work/trireme_${version}_$arch.cdx.json"
fi
cat >"$source/debian/changelog" <<CHANGES
trireme ($version) unstable; urgency=medium

  * Built from commit $(git rev-parse HEAD 2>/dev/null || echo unknown).

 -- Trireme maintainers <trireme@localhost>  $(date -u -R -d "@$commit_time")
CHANGES

# What it would check for is a compiler, which a finished program needs no more.
if ! (cd "$source" && DEB_BUILD_OPTIONS=nocheck SOURCE_DATE_EPOCH=$commit_time \
      dpkg-buildpackage --build=binary --host-arch="$arch" --no-sign --no-check-builddeps) >"$work/log" 2>&1; then
  tail -n 40 "$work/log" >&2
  echo "The package could not be built" >&2
  exit 1
fi

# The tarball has the package's stripped program, so the symbols fit both.
tree=$work/tree
mkdir -p "$tree/trireme-doc"
cp "$source/debian/trireme/usr/bin/trireme" "$tree/"
sed -n 's|.* opt/kubernetes/bin/||p' packaging/debian/trireme-components.links | while read -r name; do ln -s trireme "$tree/$name"; done
cp -r LICENSE "$source/README.md" "$source/docs" deploy/examples "$tree/trireme-doc/"
tools/links.py "$tree/trireme-doc" "$source/debian/trireme/usr/share/doc/trireme"
(cd "$tree" && tar --create --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$commit_time" -- *) |
  gzip -9n >"$work/trireme_${version}_linux_$arch.tar.gz"

if [ -n "$full" ]; then
  build_id=$(${cross:+qemu-aarch64} "$program" version -o json | jq -r .build)
  tools/package_full.sh "$work" "$version" "$arch" "$build_id" "$commit_time"
fi

shopt -s nullglob # Ubuntu calls the symbols' package .ddeb.
for package in "$work"/*.{deb,ddeb,rpm,tar.gz,cdx.json}; do
  mv "$package" "$output/"
  echo "$output/${package##*/}"
done
