# shellcheck shell=bash
# For clients.test.

k() { kubectl --namespace clients "$@"; }

prepare() {
  kubectl create namespace clients
  k create serviceaccount client
  k create role leases --verb='*' --resource=leases.coordination.k8s.io
  for role in --clusterrole=edit --role=leases; do
    k create rolebinding "${role#*=}" "$role" --user=alice --serviceaccount=clients:client
  done
  for n in {1..25}; do
    echo "{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {\"name\": \"paged-$n\", \"labels\": {\"paged\": \"yes\"}}}"
  done | k create -f -
  k run target --image=busybox --overrides='{"spec": {"serviceAccountName": "client"}}' -- \
    sh -c 'echo ready; echo hello >/tmp/index.html; exec httpd -f -p 8080 -h /tmp'
  k wait --for=condition=Ready pod/target --timeout=90s
}

with_kubeconfig() {
  local words
  read -ra words <<<"$CLIENT"
  KUBECONFIG=$KUBECONFIG_OF_CLIENT timeout 200 "${words[@]}"
}

# The program runs from this machine's files, in the pod's network, and with the pod's secrets in their usual place.
as_pod() {
  local words variables pid
  read -ra words <<<"$CLIENT"
  pid=$(k get pod target -o json | PYTHONPATH=$EXAMPLES/../../test python3 -c 'import json, sys; from harness import pods; print(pods.process_of(json.load(sys.stdin)))')
  mapfile -d '' variables < <(grep -z ^KUBERNETES_ "/proc/$pid/environ")
  in-pod clients/target: tar -chf - -C /var/run/secrets . >secrets.tar
  # shellcheck disable=SC2016
  nsenter --target "$pid" --net unshare --mount sh -ec 'mount -t tmpfs tmpfs /run; mkdir /run/secrets; tar -xf secrets.tar -C /run/secrets; exec "$@"' sh \
    env --unset=KUBECONFIG HOME="$PWD" JAVA_TOOL_OPTIONS="-Duser.home=$PWD" "${variables[@]}" timeout 200 "${words[@]}"
}

# exercise with_kubeconfig|as_pod. When the program's informer has synced, the server restarts, and two objects change.
exercise() {
  {
    k delete configmap applied after before --ignore-not-found
    k create configmap before --dry-run=client -o json | jq '.metadata.labels.watched = "yes"' | k create -f -
    k delete lease leader --ignore-not-found
    echo "{\"apiVersion\": \"coordination.k8s.io/v1\", \"kind\": \"Lease\", \"metadata\": {\"name\": \"leader\"}, \"spec\": {\"holderIdentity\": \"former\",
      \"leaseDurationSeconds\": 3, \"leaseTransitions\": 0, \"acquireTime\": \"$(date -u +%FT%T.%6NZ)\", \"renewTime\": \"$(date -u +%FT%T.%6NZ)\"}}" | k create -f -
  } >/dev/null
  { "$1" 2>errors || tail -n 40 errors; } | while read -r line; do
    echo "$line"
    [ "$line" = synced ] || continue
    {
      stop-node node1
      start-node node1
      k create configmap after --dry-run=client -o json | jq '.metadata.labels.watched = "yes"' | k create -f -
      k delete configmap before
    } >/dev/null </dev/null
  done
  echo "lease held by $(k get lease leader -o jsonpath='{.spec.holderIdentity}')"
  k wait --for=condition=Ready pod/target >/dev/null
}

export -f k prepare with_kubeconfig as_pod exercise
