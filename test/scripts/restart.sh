#!/usr/bin/env bash
# The init system of a test machine, for --upgrade-restart-command: ends the process of a data folder, and starts its command again.
#
#   restart.sh DATA_DIR
set -u
data=$1
command=$data/../command
if ! flock --nonblock "$data/lock" true; then
  pid=$(<"$data/lock")
  cat "/proc/$pid/cmdline" >"$command"
  kill "$pid"
  flock "$data/lock" true
fi
mapfile -d '' words <"$command"
exec "${words[@]}" >>"$data/../trireme.log" 2>&1
