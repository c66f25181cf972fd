#!/usr/bin/env bash
# timed.sh FILE NAME COMMAND... : runs a test, and appends its seconds to FILE: elapsed, user, system, then its name.
TIMEFORMAT=$'%2R\t%2U\t%2S\t'${2//%/%%}
{ time "${@:3}" 2>&3 3>&-; } 3>&2 2>>"$1"
code=$?
((code <= 128)) || echo "The test has ended with $code (signal $((code - 128)))" >&2
exit $code
