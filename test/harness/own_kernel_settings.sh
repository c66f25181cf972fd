#!/bin/sh
# Runs on a test machine before upstream's kubelet does. The kubelet writes these settings, which have no namespace, so the
# machine gets files of its own in their place and the host's values stay.
set -eu
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  [ -e "/proc/sys/$name" ] || continue
  copy=$(mktemp)
  cat "/proc/sys/$name" >"$copy"
  chmod 644 "$copy"
  mount --bind "$copy" "/proc/sys/$name"
  rm "$copy"
done
