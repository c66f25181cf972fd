#!/usr/bin/env bash
# Installs MinIO, PostgreSQL and SQLite from conda-forge, and runs one test of this folder with them. Exits with 77 without them.
#
#   run.sh TRIREME disaster|SCRIPT
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(realpath "$here/../../build")
export DRILL=$here DRILL_PROGRAMS=$build/drill-programs
# The shipped restic, if it has been built.
shipped=${TRIREME_SHIPPED_PROGRAMS:-$build/programs/$(dpkg --print-architecture)/trireme-programs}/restic
if [ ! -e "$DRILL_PROGRAMS/installed" ]; then
  micromamba create -q -y -p "$DRILL_PROGRAMS" -c conda-forge minio-server postgresql sqlite >/dev/null || { echo "skipped: needs micromamba"; exit 77; }
  touch "$DRILL_PROGRAMS/installed"
fi
mkdir -p "$DRILL_PROGRAMS/restic"
restic=${RESTIC:-$(command -v "$shipped" || command -v restic)} || { echo "skipped: needs restic"; exit 77; }
cmp -s "$restic" "$DRILL_PROGRAMS/restic/restic" || cp -f "$restic" "$DRILL_PROGRAMS/restic/restic"
PATH=$DRILL_PROGRAMS/restic:$PATH
[ "$2" != disaster ] || exec "$here/disaster.py" "$1"
exec "$here/../scripts/with_nodes.py" --trireme "$1" --images "$build/images" "$here/../scripts/run_script.py" "$here/$2"
