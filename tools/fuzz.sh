#!/usr/bin/env bash
# Runs the fuzzers of test/fuzz with libFuzzer, under the address and undefined-behaviour sanitizers, with coverage of
# all our libraries. Each continues from its corpus in build/fuzz/corpus; a finding is saved in build/fuzz/findings.
#
#   [FUZZ_SECONDS=300] tools/fuzz.sh [NAME...]
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${FUZZ_SECONDS:-300}

fuzz_one() {
  local name=$1 corpus=build/fuzz/corpus/$1 log=build/fuzz/$1.log
  mkdir -p "$corpus"
  if TRIREME_FUZZ_CORPUS=$corpus "build/fuzz/bin/fuzz_$name" "$corpus" -max_total_time="$seconds" -max_len=4096 \
    -timeout=60 -artifact_prefix="build/fuzz/findings/$name-" >"$log" 2>&1; then
    echo "fuzz $name: $(grep -E '^#[0-9]+\s+DONE' "$log")"
  else
    grep -vE '^#[0-9]+\s' "$log" | tail -n 60
    echo "fuzz $name: FAILED; the log is $log"
    return 1
  fi
}

tools/install_deps.sh build sanitize
tools/build.sh fuzz fuzzers
mkdir -p build/fuzz/findings
if [ $# -eq 0 ]; then
  mapfile -t names < <(basename -s _fuzz.cc test/fuzz/*_fuzz.cc)
  set -- "${names[@]}"
fi
export -f fuzz_one
export seconds UBSAN_OPTIONS=print_stacktrace=1
# shellcheck disable=SC2016  # The inner shell expands $1.
printf '%s\n' "$@" | xargs -n 1 -P "$(nproc)" bash -c 'fuzz_one "$1"' fuzz_one
