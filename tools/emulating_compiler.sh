#!/usr/bin/env bash
# The cross compiler for arm64, for nginx's configure, which runs its test program objs/autotest.
# That program becomes a script that runs it under qemu.
set -euo pipefail
aarch64-linux-gnu-gcc "$@"
if [[ " $* " == *" -o objs/autotest "* ]]; then
  mv objs/autotest objs/autotest.arm64
  printf '#!/bin/sh\nexec qemu-aarch64 objs/autotest.arm64\n' >objs/autotest
  chmod +x objs/autotest
fi
