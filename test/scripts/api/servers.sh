# shellcheck shell=bash
# For scripts that start control planes and an etcd of their own, on loopback: `. "$EXAMPLES/../../test/scripts/api/servers.sh"`.
# The functions are exported, so later commands of the script have them. Files go into the script's folder.

free_port() { "$EXAMPLES/../../tools/free_port.py"; }

# serve NAME COMMAND [FLAG...]: starts a control plane in the folder NAME. If it ends, prints its last line and fails.
serve() {
  local name=$1 pid
  shift
  rm -f "$name.ready"
  trireme "$@" --no-node --data-dir "$name" --https-port 0 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
    --node-name "$name" --ready-file "$name.ready" >"$name.log" 2>&1 </dev/null &
  pid=$!
  until [ -e "$name.ready" ]; do
    kill -0 "$pid" 2>/dev/null || { tail -n 1 "$name.log"; return 1; }
    sleep 0.05
  done
  export KUBECONFIG=$PWD/$name/admin.kubeconfig
}

halt() { kill "$(cat "$1/lock")" && flock "$1/lock" true; }

# start_etcd [FLAG...]: sets ETCD to the URL of an empty etcd, which ends with the script.
start_etcd() {
  local folder
  ETCD=http://127.0.0.1:$(free_port)
  export ETCD
  folder=$(mktemp -d -p "$PWD")
  (
    etcd --data-dir "$folder" --listen-client-urls "$ETCD" --advertise-client-urls "$ETCD" --heartbeat-interval 20 \
      --election-timeout 200 --listen-peer-urls "http://127.0.0.1:$(free_port)" "$@" &
    while [ -d "$folder" ]; do sleep 0.2; done
    kill -9 $!
  ) >>etcd.log 2>&1 </dev/null &
  until curl -sf "$ETCD/health" >/dev/null; do sleep 0.05; done
}

# keys SECRET: prints an encryption configuration for secrets.
keys() {
  echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets],"
  echo "  providers: [{aesgcm: {keys: [{name: a, secret: $1}]}}]}]}"
}

export -f free_port serve halt start_etcd
keys MDEyMzQ1Njc4OWFiY2RlZg== >keys.yaml
keys ZmVkY2JhOTg3NjU0MzIxMA== >wrong.yaml
