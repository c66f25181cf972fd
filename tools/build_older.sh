#!/usr/bin/env bash
# Builds the previous release from git's history into build/older/trireme, for ./check long older.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=a3fafd3a # 0.1.0; docs/releasing.md says when to raise it.
folder=build/older
! "$folder/trireme" version 2>/dev/null | grep -q "$commit" || exit 0
if [ "$(git -C "$folder/clone" rev-parse --short=8 HEAD 2>/dev/null)" != "$commit" ]; then
  rm -rf "$folder/clone"
  git clone --quiet --no-checkout . "$folder/clone"
  git -C "$folder/clone" checkout --quiet --detach "$commit"
fi
"$folder/clone/tools/build.sh" release trireme
strip --strip-debug -o "$folder/trireme" "$folder/clone/build/release/bin/trireme"
rm -rf "$folder/clone"
