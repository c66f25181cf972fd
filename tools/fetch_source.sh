#!/usr/bin/env bash
# Downloads a Debian source package into FOLDER, with apt's signature checks.
#
#   fetch_source.sh FOLDER installed PACKAGE       the source of an installed binary package
#   fetch_source.sh FOLDER SUITE SOURCE            the newest version in a suite, or among its security updates
set -euo pipefail
# shellcheck source=tools/apt_mirror.sh
. "$(dirname "$0")/apt_mirror.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$1"
cd "$1"
source=$3
if [ "$2" = installed ]; then
  source=$(dpkg-query --show --showformat='${source:Package}=${source:Version}' "$3")
  use_sources_of "$3" >/dev/null
else
  mirror=$(find_mirror)
  mkdir "$work/sources.d"
  echo "deb-src [signed-by=$keyring] ${mirror%/}-security $2-security main" >"$work/sources.d/security.list"
  use_suite deb-src "$mirror" "$2" >/dev/null
fi
private_apt source --download-only "$source" >/dev/null
