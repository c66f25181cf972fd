# shellcheck shell=bash
# Pods that write to FOLDER/log how they are stopped, for each command that docs/node.md lists under "Commands that stop pods".

# create_ordered_pods NODE FOLDER. A command that waits for the pod `deaf` exceeds its time limit.
create_ordered_pods() {
  local spec="nodeName: $1, terminationGracePeriodSeconds: 3600, volumes: [{name: v, hostPath: {path: $2, type: DirectoryOrCreate}}]"
  local image='image: busybox, imagePullPolicy: IfNotPresent'
  noting() {
    echo "name: $1, $image, volumeMounts: [{name: v, mountPath: /v}]," \
      "command: [sh, -c, 'trap \"${2:-} echo $1 >>/v/log; exit\" TERM; touch /v/$1; sleep 9999 & wait']"
  }
  kubectl create -f - >/dev/null <<END
---
{apiVersion: v1, kind: Pod, metadata: {name: saving}, spec: {$spec, initContainers: [{$(noting sidecar), restartPolicy: Always}],
  containers: [{$(noting main 'sleep 0.5;'), lifecycle: {preStop: {exec: {command: [sh, -c, 'echo hook >>/v/log']}}}}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: storage}, spec: {$spec, hostNetwork: true, containers: [{$(noting storage)}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: deaf}, spec: {$spec, hostNetwork: true, containers: [{name: main, $image, command: [sleep, '9000']}]}}
END
}
