#!/bin/sh
# Verifies the full release for this machine's processor, unpacks it into /opt/kubernetes/bin, and runs `trireme install`.
#
#   install.sh URL|FOLDER PUBLIC-KEY [ARGUMENT OF trireme install...]
#
# The URL or folder has the release's files. The key must have signed its SHA256SUMS, and must not come from the same place.
set -eu
target=/opt/kubernetes/bin

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

fetch() { # fetch NAME
  case $source in
    http://* | https://*)
      if command -v curl >/dev/null; then curl -fsSL -o "$work/$1" "${source%/}/$1"; else wget -qO "$work/$1" "${source%/}/$1"; fi ;;
    *) cp "$source/$1" "$work/$1" ;;
  esac || fail "cannot get $1 from $source"
}

main() {
  [ $# -ge 2 ] || fail "usage: install.sh URL|FOLDER PUBLIC-KEY [ARGUMENT OF trireme install...]"
  source=$1 key=$2
  shift 2
  [ "$(id -u)" = 0 ] || fail "run this as root"
  [ -r "$key" ] || fail "cannot read the key $key"
  for program in openssl sha256sum tar gzip; do command -v $program >/dev/null || fail "this script needs $program"; done
  case $(uname -m) in
    x86_64) arch=amd64 ;;
    aarch64 | arm64) arch=arm64 ;;
    *) fail "there is no release for $(uname -m), only for x86_64 and aarch64" ;;
  esac
  # Raspberry Pi OS can run a 64-bit kernel under a 32-bit system.
  [ "$(getconf LONG_BIT 2>/dev/null || echo 64)" = 64 ] || fail "this system has 32 bits, and Trireme needs 64"
  # /tmp is in memory on many machines.
  work=$(mktemp -d -p /var/tmp)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM

  fetch SHA256SUMS
  fetch SHA256SUMS.sig
  openssl dgst -sha256 -verify "$key" -signature "$work/SHA256SUMS.sig" "$work/SHA256SUMS" >/dev/null 2>&1 ||
    fail "SHA256SUMS is not signed by $key"
  line=$(grep -E "^[0-9a-f]{64} [ *]trireme-full_[0-9A-Za-z.~+-]+_linux_$arch\.tar\.gz\$" "$work/SHA256SUMS" | tail -n 1)
  [ -n "$line" ] || fail "SHA256SUMS lists no full tarball for $arch"
  name=trireme-full_${line#*trireme-full_}
  fetch "$name"
  (cd "$work" && echo "$line" | sha256sum -c >/dev/null 2>&1) || fail "$name is not the file that SHA256SUMS lists"

  # An upgrade takes a snapshot, and goes back if the new program fails.
  if systemctl --quiet is-active trireme trireme-node 2>/dev/null; then
    [ -x $target/trireme ] || fail "Trireme runs here from another place than $target: upgrade it as it was installed"
    $target/trireme upgrade "$work/$name"
  else
    (umask 022 && mkdir -p $target)
    tar -C $target -xzf "$work/$name"
  fi
  $target/trireme install "$@"
}

main "$@"
