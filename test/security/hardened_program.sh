#!/usr/bin/env bash
# hardened_program.sh PROGRAM : the release program has every hardening that cmake/TriremeBuild.cmake asks for.
set -euo pipefail
described=$(readelf -W --file-header --program-headers --dynamic --dyn-syms "$1")
missing=0
while IFS='|' read -r name pattern; do
  grep -Eq -e "$pattern" <<<"$described" || { echo "missing: $name"; missing=1; }
done <<'END'
position independence|Type: +DYN
stack protector|__stack_chk_fail
fortified C library|__(memcpy|snprintf|read)_chk
library assertions|__glibcxx_assert_fail
read-only relocations|GNU_RELRO
immediate binding|FLAGS.*NOW
a stack that cannot be executed|GNU_STACK.* RW  +0x
END
exit "$missing"
