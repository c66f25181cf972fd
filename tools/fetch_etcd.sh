#!/bin/sh
# Unpacks the etcd of another Debian release into FOLDER, for tests. Its program is then FOLDER/usr/bin/etcd.
#
#   fetch_etcd.sh FOLDER SUITE
set -eu
[ $# -eq 2 ] || { echo "usage: fetch_etcd.sh FOLDER SUITE" >&2; exit 2; }
# shellcheck source=tools/apt_mirror.sh
. "$(dirname "$0")/apt_mirror.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
use_suite deb "$(find_mirror)" "$2" >&2
(cd "$work" && private_apt download etcd-server >&2)
mkdir -p "$1"
dpkg-deb -x "$work"/etcd-server_*.deb "$1"
