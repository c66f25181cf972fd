#!/usr/bin/env bash
# Builds the mock cloud, and runs one script of this folder with it. Exits with 77 without Go.
#
#   run.sh TRIREME BUILD_DIR SCRIPT
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
if ! go version >/dev/null 2>&1; then
  echo "skipped: needs go"
  exit 77
fi
export MOCK=$2/cloud/mock CLOUD=$here/cloud.sh
go -C "$here/mock" build -mod=readonly -o "$MOCK" .
exec "$here/../scripts/with_nodes.py" --trireme "$1" --images "$here/../../build/images" "$here/../scripts/run_script.py" "$here/$3"
