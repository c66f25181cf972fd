#!/usr/bin/env bash
# The command `on` of node_commands.py. Scripts call it hundreds of times, and a shell starts much faster than Python.
#
#   on NODE: COMMAND...
name=${1%:}
[[ $name != node[0-9]* ]] || name=node-${name#node}
if [ $# -lt 2 ] || [ ! -e "$NODES/$name/machine.pid" ]; then
  echo "usage: on NODE: COMMAND...; NODE is a machine of the cluster, such as node1 or switch" >&2
  exit 2
fi
exec nsenter --target "$(<"$NODES/$name/machine.pid")" --mount --net --uts --ipc --pid -- "${@:2}"
