#!/usr/bin/env bash
# image_test.sh TRIREME IMAGES: runs image.test with the container image that $TRIREME_IMAGE_FILE names, the one in the folder
# $TRIREME_PACKAGES, or a new one.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
if [ "$(id -u)" != 0 ]; then
  echo "skipped: needs root"
  exit 77
fi
if [ -z "${TRIREME_IMAGE_FILE:-}" ] && [ -n "${TRIREME_PACKAGES:-}" ]; then
  TRIREME_IMAGE_FILE=$(realpath -e "$TRIREME_PACKAGES"/trireme_*_image_"$(dpkg --print-architecture)".tar)
elif [ -z "${TRIREME_IMAGE_FILE:-}" ]; then
  packages=$(mktemp -d "$root/build/image.XXXXXX")
  trap 'rm -rf "$packages"' EXIT
  chmod 755 "$packages"
  tarball=$("$root/tools/package.sh" --output "$packages" | grep '\.tar\.gz$')
  TRIREME_IMAGE_FILE=$("$root/tools/container_image.sh" "$tarball")
fi
export TRIREME_IMAGE_FILE
"$root/test/scripts/with_host.py" --trireme "$1" --images "$2" "$root/test/scripts/run_script.py" "$root/test/packages/image.test"
