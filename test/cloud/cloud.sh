# shellcheck shell=bash
# The mock cloud of this folder's scripts. Its machines are in the network `private`, and the switch is its router.
# shellcheck source=test/scripts/nodes/reach.sh
. "$EXAMPLES/../../test/scripts/nodes/reach.sh"

# start_cloud [FLAG...] starts a server without a node on the first machine, and the cloud's controllers.
start_cloud() {
  nft 'table inet metadata { counter calls {}; chain in { type filter hook prerouting priority raw;
    ip daddr { 169.254.0.0/16, 100.100.100.200 } counter name calls drop; ip6 daddr fd00:ec2::254 counter name calls drop; }; }'
  start-node node1 server --no-node --node-ip=10.0.0.1 --apiserver-cert-extra-sans=192.0.2.1 --disable=servicelb "$@"
  mkdir machines
  BALANCER_ADDRESS=192.0.2.254 on switch: "$MOCK" "$KUBECONFIG" "$PWD/machines" 10.244.0.0/16 >mock.out 2>&1 &
  JOIN=$(t 1 token create --print-join-command | cut -d' ' -f4-)
  export JOIN
}

# launch MACHINE NAME [FLAG...]: the machine waits while a terminated one's Node has its name.
launch() {
  echo "{\"ID\": \"$2-$RANDOM\", \"Zone\": \"zone-$1\", \"Private\": \"10.0.0.$1\", \"Public\": \"192.0.2.$1\"}" >"machines/$2.json"
  # shellcheck disable=SC2086
  start-node "node$1" join --initial-servers=10.0.0.1 $JOIN --node-name="$2" --kubelet-arg=cloud-provider=external "${@:3}"
}

# terminate MACHINE NAME: the machine says no goodbye, and is blank afterwards.
terminate() {
  kill-node "node$1"
  rm "machines/$2.json"
  t "$1" reset --grace-period=0 >/dev/null
}

metadata_calls() { nft -j list counter inet metadata calls | jq '.nftables[1].counter.packets'; }

export -f launch terminate metadata_calls
