#!/usr/bin/env bash
# Installs the Debian packages that building, running and testing Trireme need. Asks apt only for what is missing, so
# a second run takes no time. Services that a package would start on installation are kept from starting.
#
#   tools/install_deps.sh build|run|test|package|roots|booted|sanitize ...     (several words: the union)
#
# After "build", the word "arm64" takes that architecture's libraries instead of this machine's, and a cross compiler.
set -euo pipefail
cd "$(dirname "$0")/.."

BUILD=(g++ cmake ninja-build ccache mold pkg-config git python3 protobuf-compiler protobuf-compiler-grpc libprotobuf-dev
  libgrpc++-dev libfmt-dev libssl-dev libnghttp2-dev libsimdjson-dev libyaml-cpp-dev libre2-dev libsqlite3-dev
  libsodium-dev libsystemd-dev libhowardhinnant-date-dev tzdata zlib1g-dev libgtest-dev libgmock-dev libbenchmark-dev)
# Beast and Asio; the first of these that the release has.
BUILD_ANY=(libboost1.83-dev libboost1.81-dev)
# A compiler, for the one small program of the images.
RUN=(gcc libc6-dev tzdata runc containernetworking-plugins iproute2 nftables iptables ca-certificates umoci skopeo curl redis-tools
  nginx-light zstd)
# Builds instrumented code in a third of g++'s time.
SANITIZE=(clang libclang-rt-dev)
PACKAGE=(debhelper dpkg-dev)
BOOTED=(qemu-system-x86 qemu-utils mmdebstrap e2fsprogs openssh-client skopeo zstd)
TEST=(clang-format clang-tidy python3-kubernetes procps jq busybox-static bind9-dnsutils conntrack etcd-server etcd-client mmdebstrap
  systemd e2fsprogs shellcheck mypy strace zsh fish groff-base chromium libnss3-tools)

first_known() { # first_known PACKAGE... : the first that is installed or that apt knows
  local candidate
  for candidate in "$@"; do
    if apt-cache show "$candidate" >/dev/null 2>&1 || dpkg -s "$candidate" >/dev/null 2>&1; then
      echo "$candidate"
      return
    fi
  done
  return 1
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
      [ -z "$boost" ] || wanted+=("$boost")
      # For the console. Node.js's own packages bring an npm, and conflict with Debian's.
      command -v npm >/dev/null || wanted+=(nodejs npm)
      ;;
    run)
      wanted+=("${RUN[@]}")
      # Docker's own packages bring a containerd of their own, which serves as well.
      command -v containerd >/dev/null || wanted+=(containerd)
      command -v kubectl >/dev/null || wanted+=(kubernetes-client)
      ;;
    arm64)
      if ! dpkg --print-foreign-architectures | grep -qx arm64; then dpkg --add-architecture arm64; fi
      mapfile -t wanted < <(printf '%s\n' "${wanted[@]}" g++-aarch64-linux-gnu pkgconf:arm64 qemu-user | sed -E 's/-dev$/&:arm64/')
      ;;
    test) wanted+=("${TEST[@]}") ;;
    roots) wanted+=(mmdebstrap rsync) ;;
    booted) wanted+=("${BOOTED[@]}") ;;
    package) wanted+=("${PACKAGE[@]}") ;;
    sanitize) wanted+=("${SANITIZE[@]}") ;;
    *) echo "usage: $0 build|run|test|package|roots|booted|sanitize ..." >&2; exit 2 ;;
  esac
done

missing=()
for package in "${wanted[@]}"; do
  if [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" != installed ]; then
    missing+=("$package")
  fi
done
[ ${#missing[@]} -eq 0 ] && exit 0

if [ "$(id -u)" != 0 ]; then
  echo "These packages are missing; install them as root and run this again:" >&2
  echo "  apt-get install --no-install-recommends ${missing[*]}" >&2
  exit 1
fi

echo "Installing ${#missing[@]} Debian packages: ${missing[*]}"
export DEBIAN_FRONTEND=noninteractive
policy=/usr/sbin/policy-rc.d
made_policy=""
if [ ! -e "$policy" ]; then
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod 755 "$policy"
  made_policy=yes
fi
trap '[ -z "$made_policy" ] || rm -f "$policy"' EXIT

had_nginx=$(dpkg-query -W -f='${db:Status-Status}' nginx 2>/dev/null || true)  # nginx-light only adds to it
log=$(mktemp)
if ! { apt-get install -y --no-install-recommends "${missing[@]}" || {
    apt-get update && apt-get install -y --no-install-recommends "${missing[@]}"; }; } >"$log" 2>&1; then
  tail -n 30 "$log" >&2
  echo "Installing packages failed; the full log is in $log" >&2
  exit 1
fi
rm -f "$log"

# Nor are they started with the machine: nginx would take port 80 from an Ingress, or from whoever has it.
services=(containerd:containerd etcd-server:etcd)
[ "$had_nginx" = installed ] || services+=(nginx-light:nginx)
for package in "${services[@]}"; do
  case " ${missing[*]} " in
    *" ${package%:*} "*) systemctl disable "${package#*:}" >/dev/null 2>&1 || true ;;
  esac
done
