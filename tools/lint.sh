#!/usr/bin/env bash
# Checks the format of all C++ sources and, with a short list of clang-tidy's checks, the program's sources that are new
# since the commit below. Older files get no pass of their own.
#
#   tools/lint.sh BUILD_DIR     BUILD_DIR holds the generated headers
set -euo pipefail
cd "$(dirname "$0")/.."
build=$1
since=46ec0ad2d8
formatter=14  # Each major version of clang-format has its own idea of the same style.
checks='-*,misc-unused-*,modernize-use-override,bugprone-dangling-handle,bugprone-infinite-loop,bugprone-sizeof-*'
checks+=',bugprone-string-*,bugprone-suspicious-*,bugprone-unused-*,bugprone-use-after-move'
checks+=',performance-for-range-copy,performance-inefficient-*,performance-move-*,performance-unnecessary-*'

if clang-format --version 2>/dev/null | grep -q "version $formatter\."; then
  git ls-files -z '*.cc' '*.h' | xargs -0 -n 60 -P "$(nproc)" clang-format --dry-run --Werror
  echo "format: no difference"
else
  echo "format: skipped, because clang-format $formatter is not installed"
fi

if ! command -v clang-tidy >/dev/null || ! git cat-file -e "$since" 2>/dev/null; then
  echo "clang-tidy: skipped, because the program or the history of the repository is missing"
  exit
fi
new=$(git diff --name-only --diff-filter=A "$since" -- 'src/*.cc' ':!*_test.cc')
# Reading the headers takes nearly all of the time, so the sources of a folder are checked as one, as they are compiled.
merged=$(mktemp -d)
trap 'rm -rf "$merged"' EXIT
for source in $new; do
  folder=${source%/*}
  echo "#include \"$PWD/$source\"" >>"$merged/${folder//\//-}.cc"
done
find "$merged" -name '*.cc' | xargs -r -P "$(nproc)" -I '{}' clang-tidy --quiet --warnings-as-errors='*' \
  --checks="$checks,-bugprone-suspicious-include" --header-filter="^$PWD/src/.*\.cc\$" '{}' -- \
  -std=c++20 -Isrc -I"$build/gen" -I"$build/src/store/trireme_etcd_proto" -I"$build/src/apiserver/trireme_kms_proto" \
  -I"$build/src/kubelet/trireme_plugin_proto" 2>&1 | { grep -vE 'warnings?( and [0-9]+ errors?)? (generated|treated)' || true; }
echo "clang-tidy: nothing found in $(wc -w <<<"$new") new sources"
