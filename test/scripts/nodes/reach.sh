# shellcheck shell=bash
# For scripts about networks and addresses: `. "$EXAMPLES/../../test/scripts/nodes/reach.sh"`. Machines are named by their numbers.
# shellcheck source=test/scripts/nodes/servers.sh
. "$EXAMPLES/../../test/scripts/nodes/servers.sh"

# join_at MACHINE ADDRESS [FLAG...], with a token of the first machine.
join_at() {
  local words
  read -ra words < <(t 1 token create --print-join-command 2>/dev/null)
  start-node "node$1" join "$2" "${words[@]:3}" "${@:3}"
}

# web NAME NODE starts a pod that logs and serves its name, and a Service on its port 80.
web() {
  kubectl run "$1" --image=busybox --port=80 --expose --overrides="{\"spec\": {\"nodeName\": \"$2\", \"terminationGracePeriodSeconds\": 0}}" \
    -- sh -c 'hostname | tee /tmp/index.html; exec httpd -f -h /tmp' >/dev/null
  kubectl wait --for=condition=Ready "pod/$1" --timeout=90s >/dev/null
}

# Prints what each way from the API server to a pod of `web` answers.
ways() {
  local pods=/api/v1/namespaces/default/pods services=/api/v1/namespaces/default/services
  echo "$(kubectl logs "$1") $(kubectl exec "$1" -- hostname) $(kubectl get --raw "$pods/$1/proxy/") $(kubectl get --raw "$services/$1/proxy/")"
}

addresses() { kubectl get node "$1" -o jsonpath='{range .status.addresses[*]}{.type}={.address} {end}{"\n"}'; }
certified() { on "node$1:" openssl s_client -connect "$2" </dev/null 2>/dev/null | openssl x509 -noout -ext subjectAltName | tail -n 1; }

export -f join_at web ways addresses certified
