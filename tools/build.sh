#!/usr/bin/env bash
# Configures and builds a preset, and shows the progress and the time left. Under sudo it builds as the calling user.
#
#   tools/build.sh PRESET [TARGET...]
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=tools/caller.sh
. tools/caller.sh
serve_caller
if [ -n "$caller" ]; then
  as_caller tools/build.sh "$@"
  exit
fi
preset=$1
shift
log=build/$preset.log
mkdir -p "build/$preset"
# Tests that run at the same time may each build. Two ninjas in one folder spoil each other's files.
exec 9<"build/$preset"
flock 9
tools/fetch_api_packages.sh build/upstream
install -D -m 644 /dev/null "build/$preset/.cmake/api/v1/query/codemodel-v2" # CMake then describes the targets for tools/affected.py.
if ! cmake --preset "$preset" >"$log" 2>&1; then
  tail -n 30 "$log" >&2
  echo "Configuring failed; the full log is in $log" >&2
  exit 1
fi
if ! NINJA_STATUS='[%f/%t] ' ninja -C "build/$preset" "$@" 2>&1 | tools/build_progress.py "$log"; then
  grep -E -A12 'FAILED|error' "$log" | head -n 60 >&2 || true
  echo "The build failed; the full log is in $log" >&2
  exit 1
fi
