#!/usr/bin/env bash
# Installs the console's packages and bundles it into the file that the program embeds. Does nothing if that file is up
# to date. Without npm or its registry it leaves an empty file, from which a program without the console is built.
#
#   tools/build_console.sh OUTPUT
set -euo pipefail
output=$(realpath "$1")
cd "$(dirname "$0")/../console"
# All build folders share node_modules.
exec 9<.
flock 9

install_packages() {
  cmp -s package-lock.json node_modules/.installed && return
  npm ci --no-audit --no-fund --fetch-retries=1 --fetch-retry-mintimeout=1000 --fetch-timeout=30000 >"$output.log" 2>&1 &&
    cp package-lock.json node_modules/.installed
}

if ! install_packages; then
  echo "The console is left out, because \"npm ci\" failed; see $output.log. The next build tries again." >&2
  if [ -s "$output" ] || [ ! -e "$output" ]; then : >"$output"; fi
  exit 0
fi
sources=$(find src build.mjs package-lock.json tsconfig.json -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum)
if [ ! -s "$output" ] || [ "$(cat "$output.sources" 2>/dev/null)" != "$sources" ]; then
  node build.mjs "$output"
  echo "$sources" >"$output.sources"
fi
