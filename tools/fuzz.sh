#!/usr/bin/env bash
# Runs the fuzzers of test/fuzz with libFuzzer, under the address and undefined-behaviour sanitizers, with coverage of
# all our libraries. Each continues from its corpus in build/fuzz/corpus; a finding is saved in build/fuzz/findings.
#
#   [FUZZ_SECONDS=300] tools/fuzz.sh [NAME...]
#
# TRIREME_PASSED_TESTS names a file that gets "fuzz NAME" as each passes. Fuzzers that it already lists are counted, but not run.
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${FUZZ_SECONDS:-300}
passed=${TRIREME_PASSED_TESTS:-build/fuzz/passed}

fuzz_one() {
  local name=$1 corpus=build/fuzz/corpus/$1 log=build/fuzz/$1.log
  if grep -qxF "fuzz $name" "$passed"; then return; fi
  mkdir -p "$corpus"
  if TRIREME_FUZZ_CORPUS=$corpus "build/fuzz/bin/fuzz_$name" "$corpus" -max_total_time="$seconds" -max_len=4096 \
    -timeout=60 -artifact_prefix="build/fuzz/findings/$name-" >"$log" 2>&1; then
    echo "fuzz $name: $(grep -E '^#[0-9]+\s+DONE' "$log")"
    echo "fuzz $name" >>"$passed"
  else
    grep -vE '^#[0-9]+\s|NEW_FUNC' "$log" | tail -n 60
    echo "fuzz $name: FAILED; the log is $log"
  fi
}

tools/install_deps.sh build sanitize
tools/build.sh fuzz fuzzers
mkdir -p build/fuzz/findings
[ -n "${TRIREME_PASSED_TESTS:-}" ] || rm -f "$passed"
touch "$passed"
if [ $# -eq 0 ]; then
  mapfile -t names < <(basename -s _fuzz.cc test/fuzz/*_fuzz.cc)
  set -- "${names[@]}"
fi
export -f fuzz_one
export seconds passed UBSAN_OPTIONS=print_stacktrace=1
# shellcheck disable=SC2016  # The inner shell expands $1.
printf '%s\n' "$@" | xargs -n 1 -P "$(nproc)" bash -c 'fuzz_one "$1"' fuzz_one
count=$(printf 'fuzz %s\n' "$@" | grep -cxFf "$passed" || true)
echo "$count passed, $(($# - count)) failed, 0 skipped"
[ "$count" = $# ]
