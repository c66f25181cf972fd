#!/usr/bin/env bash
# hardened_program.sh PROGRAM : the release program has every hardening that cmake/TriremeBuild.cmake asks for.
set -euo pipefail
described=$(readelf -W --file-header --program-headers --dynamic --dyn-syms "$1")
# A packaged program is stripped and has the C++ library linked in, so only an assertion's text shows that they are on.
described+=$(grep -aoF -m 1 '__n < this->size()' "$1" || true)
missing=0
while IFS='|' read -r name pattern; do
  grep -Eq -e "$pattern" <<<"$described" || { echo "missing: $name"; missing=1; }
done <<'END'
position independence|Type: +DYN
stack protector|__stack_chk_fail
fortified C library|__(memcpy|snprintf|read)_chk
library assertions|__n < this->size
read-only relocations|GNU_RELRO
immediate binding|FLAGS.*NOW
a stack that cannot be executed|GNU_STACK.* RW  +0x
END
exit "$missing"
