#!/usr/bin/env bash
# The bytes that each form of machine writes in a day, extrapolated from the kernel's count for its processes. As root:
#
#   test/scripts/with_nodes.py --trireme build/release/bin/trireme --images build/images --nodes 7 --joined 0 test/bench/wear.sh [SECONDS]
set -euo pipefail
seconds=${1:-300}
# shellcheck source=test/scripts/nodes/servers.sh
. "$(dirname "$0")/../scripts/nodes/servers.sh"

join_with() { # join_with MACHINE SERVER [FLAG_OF_THE_TOKEN]
  local words
  read -ra words < <(t "$2" token create --print-join-command "${@:3}")
  start-node "node$1" "${words[@]:1}"
}

written() { # written MACHINE
  # shellcheck disable=SC2016
  on "node$1:" sh -c 'for file in lock etcd/etcd.pid containerd/containerd.pid; do [ ! -e "$0/$file" ] || cat "/proc/$(cat "$0/$file")/io"; done' "$(data "$1")" |
    awk '$1 == "write_bytes:" {sum += $2} END {printf "%.0f\n", sum}'
}

start-node node1 server
start-node node2 server
for n in {1..20}; do head -c 900000 /dev/urandom >"$NODES/part" && k 2 create configmap "part-$n" --from-file "$NODES/part" >/dev/null; done
join_with 3 2 --standby
start-node node4 server --etcd
join_with 5 4 --control-plane
join_with 6 4 --control-plane
join_with 7 4
sleep 60

forms=([1]="one server, idle" [2]="a server with a standby, 18 MB of objects and a change every 10 s" [3]="its standby"
  [4]="one of three servers with etcd, idle" [7]="a joined node, idle")
before=()
for n in "${!forms[@]}"; do before[n]=$(written "$n"); done
began=$SECONDS
while ((SECONDS - began < seconds)); do
  k 2 annotate namespace default --overwrite "changed=$SECONDS" >/dev/null
  sleep 10
done
for n in "${!forms[@]}"; do
  printf '%6d MB a day: %s\n' $((($(written "$n") - before[n]) * 86400 / (SECONDS - began) / 1000000)) "${forms[n]}"
done
