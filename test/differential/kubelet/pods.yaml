# Pods that same_pods.py runs on both kubelets: a name, and the pod's spec. Containers are busybox and sleep unless they say otherwise.
runs: {containers: [{}]}
succeeds: {restartPolicy: Never, containers: [{command: ["true"]}]}
fails: {restartPolicy: Never, containers: [{command: [sh, -c, "printf broken >/dev/termination-log; exit 3"]}]}
message-from-log: {restartPolicy: Never, containers: [{command: [sh, -c, "echo last words; exit 1"], terminationMessagePolicy: FallbackToLogsOnError}]}
no-program: {restartPolicy: Never, containers: [{command: [/absent]}]}
init-fails: {restartPolicy: Never, initContainers: [{command: ["false"]}], containers: [{}]}
init-waits: {initContainers: [{command: ["true"]}, {}], containers: [{}]}
sidecar: {restartPolicy: Never, initContainers: [{restartPolicy: Always}], containers: [{command: ["true"]}]}
never-pulls: {containers: [{image: "busybox:absent", imagePullPolicy: Never}]}
bad-image-name: {containers: [{image: "not a name"}]}
no-config-map: {containers: [{envFrom: [{configMapRef: {name: absent}}]}]}
no-secret: {volumes: [{name: v, secret: {secretName: absent}}], containers: [{volumeMounts: [{name: v, mountPath: /v}]}]}
no-host-path: {volumes: [{name: v, hostPath: {path: /absent, type: Directory}}], containers: [{volumeMounts: [{name: v, mountPath: /v}]}]}
root-refused: {securityContext: {runAsNonRoot: true}, containers: [{}]}
not-ready: {containers: [{readinessProbe: {exec: {command: [cat, /ready]}, periodSeconds: 1}}]}
not-alive: {restartPolicy: Never, containers: [{livenessProbe: {exec: {command: ["false"]}, periodSeconds: 1, failureThreshold: 1}}]}
not-started: {containers: [{startupProbe: {exec: {command: ["false"]}, periodSeconds: 1, failureThreshold: 999}}]}
hook-fails: {restartPolicy: Never, containers: [{lifecycle: {postStart: {exec: {command: ["false"]}}}}]}
gate: {readinessGates: [{conditionType: example.com/open}], containers: [{}]}
deadline: {activeDeadlineSeconds: 8, containers: [{}]}
other-node: {nodeSelector: {disk: absent}, containers: [{}]}
unsafe-sysctl: {securityContext: {sysctls: [{name: kernel.msgmax, value: "1000"}]}, containers: [{}]}
windows: {os: {name: windows}, containers: [{}]}
limited: {containers: [{resources: {limits: {cpu: 100m, memory: 30Mi}}}]}
