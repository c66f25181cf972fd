#!/usr/bin/env bash
# Kills a command before its first step, runs it again and kills it before its second, and so on, until it ends by itself.
# Prints the output of that last run and exits with its code. Fails if no run was killed.
#
#   interrupt.sh files COMMAND...       a step is a rename or a deletion
#   interrupt.sh requests COMMAND...    a step is a write to a connection
set -u
case ${1:-} in
  files) calls=rename,renameat,renameat2,unlink,unlinkat,rmdir ;;
  requests) calls=write,sendto,sendmsg ;;
  *) echo "usage: $0 files|requests COMMAND..." >&2; exit 2 ;;
esac
shift
output=$(mktemp)
trap 'rm "$output"' EXIT
killed=137
for ((step = 1; ; step += 1 + step / 12)); do
  # In a subshell, because bash reports a killed child. With a file, because a pipe would wait for the command's children.
  # LeakSanitizer does not work under strace.
  (LSAN_OPTIONS=detect_leaks=0 strace -o /dev/null -e "trace=$calls" -e "inject=$calls:signal=KILL:when=$step" "$@" >"$output" 2>&1; exit) 2>/dev/null
  code=$?
  [ $code = $killed ] || break
done
cat "$output"
[ "$step" -gt 1 ] || { echo "no run was killed" >&2; exit 1; }
exit "$code"
