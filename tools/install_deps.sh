#!/usr/bin/env bash
# Installs the Debian packages that building, running and testing Trireme need. What the host already provides is used,
# whichever package or person installed it. A package that would remove or replace one of the host's is left out.
# New services are neither started nor enabled.
# Without apt it lists the missing programs and headers, and fails only if there are any.
#
#   tools/install_deps.sh build|run|images|main|test|package|programs|judges|roots|booted|containers|sanitize ...     (several words: the union)
#
# After "build" or "programs", the word "arm64" takes that architecture's libraries instead of this machine's, and a cross compiler.
set -euo pipefail
cd "$(dirname "$0")/.."

BUILD=(g++ cmake ninja-build ccache mold pkg-config git python3 protobuf-compiler protobuf-compiler-grpc libprotobuf-dev
  libgrpc++-dev libfmt-dev libssl-dev libnghttp2-dev libsimdjson-dev libyaml-cpp-dev libre2-dev libsqlite3-dev
  libsodium-dev libsystemd-dev libhowardhinnant-date-dev tzdata zlib1g-dev libzstd-dev liblzma-dev libarchive-dev
  libjemalloc-dev libtomlplusplus-dev libgtest-dev libgmock-dev libbenchmark-dev npm)
# Beast and Asio; the first of these that the release has.
BUILD_ANY=(libboost1.83-dev libboost1.81-dev)
RUN=(tzdata containerd runc containernetworking-plugins iproute2 nftables iptables ca-certificates openssl curl redis-tools nginx-light
  kubernetes-client)
# With a compiler, for the one small program of the images.
IMAGES=(gcc libc6-dev umoci skopeo python3)
# Builds instrumented code in a third of g++'s time.
SANITIZE=(clang libclang-rt-dev)
# For the thread sanitizer. llvm has its symbolizer, without which no suppression of a function matches.
RECENT_CLANG=(clang-22 libclang-rt-22-dev llvm-22)
PACKAGE=(debhelper dpkg-dev)
# With Go, for the full release.
PROGRAMS=(gcc make pkg-config python3 jq rpm dpkg-dev libseccomp-dev libssl-dev libpcre2-dev zlib1g-dev libzstd-dev libcrypt-dev)
# Of the full release.
JUDGES=(rpm rpmlint)
CONTAINERS=(podman podman-compose netavark aardvark-dns)
BOOTED=(qemu-system-x86 qemu-system-arm cpio kmod qemu-utils mmdebstrap e2fsprogs openssh-client skopeo zstd)
# For ./check, and the further ones for ./check all.
MAIN=(python3-kubernetes procps jq busybox-static bind9-dnsutils conntrack etcd-server etcd-client e2fsprogs strace libnginx-mod-stream zstd restic xfsprogs)
TEST=(clang-format clang-tidy mmdebstrap systemd shellcheck mypy valgrind zsh fish groff-base chromium-headless-shell libnss3-tools sudo docker.io)

# What shows on any distribution that a required package is there: a program, or one of several files.
declare -A SIGNS=(
  [g++]=g++ [cmake]=cmake [ninja-build]=ninja [pkg-config]=pkg-config [python3]=python3 [protobuf-compiler]=protoc
  [protobuf-compiler-grpc]=grpc_cpp_plugin [libprotobuf-dev]=include/google/protobuf/message_lite.h [libgrpc++-dev]=include/grpcpp/grpcpp.h
  [libfmt-dev]=include/fmt/format.h [libssl-dev]=include/openssl/ssl.h [libnghttp2-dev]=include/nghttp2/nghttp2.h
  [libsimdjson-dev]=include/simdjson.h [libyaml-cpp-dev]=include/yaml-cpp/yaml.h [libre2-dev]=include/re2/re2.h
  [libsqlite3-dev]=include/sqlite3.h [libsodium-dev]=include/sodium.h [libsystemd-dev]=include/systemd/sd-bus.h
  [libhowardhinnant-date-dev]=include/date/tz.h [zlib1g-dev]=include/zlib.h [libgtest-dev]=include/gtest/gtest.h
  [libarchive-dev]=include/archive.h [liblzma-dev]=include/lzma.h [libzstd-dev]=include/zstd.h [libtomlplusplus-dev]=include/toml++/toml.h
  [libgmock-dev]=include/gmock/gmock.h [libbenchmark-dev]=include/benchmark/benchmark.h [libboost-dev]=include/boost/beast.hpp
  [containerd]=containerd [runc]=runc [iptables]=iptables [curl]=curl [redis-tools]=redis-cli
  [containernetworking-plugins]="lib/cni/bridge libexec/cni/bridge cni/bin/bridge"
)
# The same for optional packages that other vendors also supply.
declare -A OPTIONAL_SIGNS=(
  [npm]=npm [kubernetes-client]=kubectl [nginx-light]=nginx [etcd-server]=etcd [etcd-client]=etcdctl [docker.io]=dockerd [docker-cli]=docker
  [podman]=podman [skopeo]=skopeo [umoci]=umoci [ccache]=ccache [mold]=mold [git]=git [jq]=jq [sudo]=sudo [nftables]=nft
)
# The services that packages enable, as PACKAGE:UNIT.
SERVICES=(containerd:containerd etcd-server:etcd docker.io:docker docker.io:docker.socket nginx:nginx)

has_sign() { # has_sign PACKAGE
  local sign prefix
  for sign in ${SIGNS[$1]:-${OPTIONAL_SIGNS[$1]:-}}; do
    if [[ $sign != */* ]] && PATH=$PATH:/usr/sbin:/sbin command -v "$sign" >/dev/null; then return; fi
    for prefix in /usr /usr/local /opt; do
      if [[ $sign == */* ]] && [ -e "$prefix/$sign" ]; then return; fi
    done
  done
  return 1
}

require_signs() { # require_signs PACKAGE... : for packages that apt cannot install
  local package absent=()
  for package in "$@"; do
    [ -z "${SIGNS[$package]:-}" ] || has_sign "$package" || absent+=("${SIGNS[$package]%% *} (Debian's $package)")
  done
  [ ${#absent[@]} -gt 0 ] || return 0
  echo "These programs and files are missing. Install them with this distribution's tools, and run this again:" >&2
  printf '  %s\n' "${absent[@]}" >&2
  exit 1
}

first_known() { # first_known PACKAGE... : the first that is installed or that apt knows
  local candidate
  for candidate in "$@"; do
    if [[ $(apt-cache show "$candidate" 2>/dev/null) == Package:* ]]; then # apt also knows the names that packages only mention.
      echo "$candidate"
      return
    fi
  done
  return 1
}

is_installed() { [ "$(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

is_provided() { # is_provided PACKAGE
  # A library must come from a package, which has its licence and its static archive. protoc must be that library's.
  is_installed "$1" || { [[ $1 != lib*-dev && $1 != protobuf-* ]] && has_sign "$1"; } ||
    dpkg-query -W -f='${db:Status-Status},${Provides}\n' | sed -n 's/^installed,//p' | tr ', ' '\n' | grep -xF -- "$1" >/dev/null
}

apt_install() {
  apt-get install -y --no-install-recommends --no-upgrade -o APT::Get::AutomaticRemove=false -o DPkg::Options::=--force-confold \
    -o DPkg::Lock::Timeout=300 "$@"
}

# Prints why the packages must not or cannot be installed together. A -dev package needs the same version of its library,
# so an update by the same maintainer is no obstacle.
obstacle_to() {
  local plan action package old new
  plan=$(apt_install --simulate "$@" 2>&1) || { echo "apt cannot install it ($(grep -m 1 '^E: ' <<<"$plan"))"; return; }
  while read -r action package old new _; do
    if [[ $action =~ ^(Remv|Purg)$ ]]; then
      echo "it would remove $package"
    elif [[ $action == Inst && $old == \[* ]] &&
      ! apt-cache show "$package=${new#(}" | grep -xF "$(dpkg-query -W -f='Maintainer: ${Maintainer}\n' "$package")" >/dev/null; then
      echo "it would replace $package"
    fi
  done <<<"$plan"
}

# Moves the packages that have an obstacle from `missing` to `left_out`.
leave_out_obstructed() {
  local package obstacle accepted=()
  for package in "${missing[@]}"; do
    obstacle=$(obstacle_to "${accepted[@]}" "$package")
    if [ -z "$obstacle" ]; then
      accepted+=("$package")
    else
      echo "Leaving out $package: ${obstacle//$'\n'/; }" >&2
      left_out+=("$package")
    fi
  done
  missing=("${accepted[@]}")
}

install_missing() {
  [ ${#missing[@]} -gt 0 ] || return 0
  echo "Installing ${#missing[@]} Debian packages: ${missing[*]}"
  apt_install --no-remove "${missing[@]}" >"$log" 2>&1 || return
  sed -nE 's/^Unpacking ([^ :]+).* over .*/\1/p' "$log" | xargs -r echo "They needed updates of:"
}

require_recent_cmake() { # An older CMake also means an older compiler and libraries, as on Ubuntu 22.04.
  local version
  version=$(cmake --version 2>/dev/null || apt-cache show --no-all-versions cmake 2>/dev/null) || return 0
  [[ $version =~ [Vv]ersion:?\ 3\.([0-9]+) ]] && ((BASH_REMATCH[1] < 25)) || return 0
  echo "Building needs CMake 3.25, as in Debian 12 or Ubuntu 24.04, and this host has 3.${BASH_REMATCH[1]}. Build the tarball on such a machine." >&2
  exit 1
}

wanted=()
for group in "$@"; do
  case "$group" in
    build)
      wanted+=("${BUILD[@]}")
      # A fresh image comes without the lists that tell what the release has.
      if ! boost=$(first_known "${BUILD_ANY[@]}") && [ "$(id -u)" = 0 ]; then
        apt-get update >/dev/null 2>&1 || true
        boost=$(first_known "${BUILD_ANY[@]}") || true
      fi
      # The packages of Boost's versions conflict with each other.
      if [[ " $* " == *" arm64 "* ]] || [ ! -e "/usr/${SIGNS[libboost-dev]}" ]; then wanted+=("${boost:-libboost-dev}"); fi
      require_recent_cmake
      ;;
    run) wanted+=("${RUN[@]}") ;;
    arm64)
      if ! dpkg --print-foreign-architectures | grep -qx arm64; then dpkg --add-architecture arm64; fi
      mapfile -t wanted < <(printf '%s\n' "${wanted[@]}" g++-aarch64-linux-gnu pkgconf:arm64 qemu-user | sed -E 's/^(lib|zlib).*-dev$/&:arm64/')
      ;;
    images) wanted+=("${IMAGES[@]}") ;;
    main) wanted+=("${IMAGES[@]}" "${MAIN[@]}") ;;
    test)
      wanted+=("${IMAGES[@]}" "${MAIN[@]}" "${TEST[@]}")
      if first_known docker-cli >/dev/null; then wanted+=(docker-cli); fi
      ;;
    roots) wanted+=(mmdebstrap rsync jq) ;;
    containers) wanted+=("${CONTAINERS[@]}") ;;
    judges) wanted+=("${JUDGES[@]}") ;;
    booted) wanted+=("${BOOTED[@]}") ;;
    package) wanted+=("${PACKAGE[@]}") ;;
    programs) wanted+=("${PROGRAMS[@]}") ;;
    sanitize)
      wanted+=("${SANITIZE[@]}")
      if first_known clang-22 >/dev/null; then wanted+=("${RECENT_CLANG[@]}"); fi
      ;;
    *) echo "usage: $0 build|run|images|main|test|package|programs|judges|roots|booted|containers|sanitize ..." >&2; exit 2 ;;
  esac
done

if ! command -v apt-get >/dev/null; then
  require_signs "${wanted[@]}"
  exit
fi

missing=()
for package in "${wanted[@]}"; do
  is_provided "$package" || missing+=("$package")
done
[ ${#missing[@]} -eq 0 ] && exit 0

if [ "$(id -u)" != 0 ]; then
  # A build without the optional packages is better than none.
  if [ "$*" = build ] && (require_signs "${missing[@]}") 2>/dev/null; then
    echo "Building without these optional packages: ${missing[*]}" >&2
    exit
  fi
  echo "These packages are missing; install them as root and run this again:" >&2
  echo "  apt-get install --no-remove --no-install-recommends ${missing[*]}" >&2
  exit 1
fi

# needrestart, which Ubuntu has by default, would restart the host's services.
export DEBIAN_FRONTEND=noninteractive LC_ALL=C NEEDRESTART_SUSPEND=1
policy=/usr/sbin/policy-rc.d
made_policy=""
if [ ! -e "$policy" ]; then
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod 755 "$policy"
  made_policy=yes
fi
trap '[ -z "$made_policy" ] || rm -f "$policy"' EXIT

new_services=()
for service in "${SERVICES[@]}"; do
  is_installed "${service%:*}" || [ "$(systemctl is-enabled "${service#*:}" 2>/dev/null)" = enabled ] || new_services+=("$service")
done
podman_network=/etc/cni/net.d/87-podman-bridge.conflist
[ ! -e "$podman_network" ] || podman_network=""

log=$(mktemp)
if [ -n "$(obstacle_to "${missing[@]}")" ] || ! install_missing; then
  apt-get update >"$log" 2>&1 || true # One vendor's dead repository must not stop the others.
  left_out=()
  [ -z "$(obstacle_to "${missing[@]}")" ] || leave_out_obstructed
  require_signs "${left_out[@]}"
  if ! install_missing; then
    tail -n 30 "$log" >&2
    echo "Installing packages failed; the full log is in $log" >&2
    exit 1
  fi
fi
rm -f "$log"

# A new podman's network would be taken for a node's network plugin. It uses netavark instead.
rm -f "$podman_network"
# At the next boot, a new nginx would take port 80 from the ingress or from the host's web server.
for service in "${new_services[@]}"; do
  if is_installed "${service%:*}"; then systemctl disable "${service#*:}" >/dev/null 2>&1 || true; fi
done
