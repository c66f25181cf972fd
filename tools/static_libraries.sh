#!/usr/bin/env bash
# Makes the static libraries that the portable program needs and Debian's -dev packages lack (cmake/TriremePortable.cmake).
#
#   static_libraries.sh COMPILER PKG-CONFIG FOLDER
#
# FOLDER/archives has the linker's arguments for the static libraries that Debian does have.
# FOLDER/libextra.a has fmt, simdjson and date, compiled from the Debian source packages of the installed headers.
# FOLDER/older_glibc.o is compiled from older_glibc.c.
set -euo pipefail
compiler=$1
rm -rf "$3"
mkdir -p "$3"
folder=$(cd "$3" && pwd)
"$2" --static --libs-only-l grpc++ protobuf-lite openssl libnghttp2 yaml-cpp re2 sqlite3 libsodium zlib liblzma libzstd | tr -s ' ' '\n' |
  grep -vxE -- '-l(c|m|dl|rt|pthread|systemd)|' | awk '!seen[$0]++' | sed -E 's/^-l(.*)/-l:lib\1.a/' >"$folder/archives"
# Its pkg-config file lists the libraries of all formats, and the program uses only tar.
echo -l:libarchive.a >>"$folder/archives"
"$compiler" -x c -O2 -fPIC -ffunction-sections -Wall -Wextra -c "$(dirname "$0")/older_glibc.c" -o "$folder/older_glibc.o"
work=$folder/work
# shellcheck source=tools/apt_mirror.sh
. "$(dirname "$0")/apt_mirror.sh"
arch=$(dpkg-architecture --host-type "$("$compiler" -dumpmachine)" --query DEB_HOST_ARCH 2>/dev/null)
mkdir -p "$work"
cd "$work"

compile() { # compile DEV-PACKAGE FILE [FLAG...]
  local source
  source=$(dpkg-query --show --showformat='${source:Package}=${source:Version}' "$1:$arch")
  use_sources_of "$1:$arch" >/dev/null
  private_apt source "$source" >/dev/null 2>&1 || { echo "apt cannot fetch the source package $source" >&2; exit 1; }
  "$compiler" -std=c++23 -O2 -g1 -DNDEBUG -fPIC -ffunction-sections -fdata-sections -fstack-protector-strong -w "${@:3}" "-ffile-prefix-map=$work=." \
    -I "${source%=*}"-*/include -I "${source%=*}"-*/src -c "${source%=*}"-*/"$2" -o "$1.o"
}
compile libfmt-dev src/format.cc
compile libsimdjson-dev src/simdjson.cpp -DSIMDJSON_THREADS_ENABLED=1
compile libhowardhinnant-date-dev src/tz.cpp -DUSE_OS_TZDB=1 -DONLY_C_LOCALE=1 -DHAS_STRING_VIEW=1

"$("$compiler" -print-prog-name=ar)" rcs "$folder/libextra.a" ./*.o
rm -rf "$work"
