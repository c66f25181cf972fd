# Each document is a scene: its first object gets the extreme values, and the others make a component act on them.
# Kinds without a scene come from test/differential/seeds.yaml. "seed" and the namespace "generated" become the name of the case.
# The texts "70000" and "2030-01-01T00:00:00Z" mark numbers and dates that the schema calls strings. `workload` stands for a small
# Deployment that runs, and `template` for its pod template.
- apiVersion: v1
  kind: Pod
  metadata: {name: seed, labels: {app: seed}, annotations: {kubernetes.io/ingress-bandwidth: "70000"}}
  spec:
    terminationGracePeriodSeconds: 1
    tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 10}]
    topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]
    containers:
    - name: a
      image: registry.k8s.io/pause:3.10
      resources: {requests: {cpu: 1m, memory: 1Mi, ephemeral-storage: 1Mi}}
      env: [{name: A, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}]
      readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}
      lifecycle: {preStop: {sleep: {seconds: 1}}}
      volumeMounts: [{name: data, mountPath: /data}, {name: token, mountPath: /token}]
    - {name: b, image: "registry.k8s.io/pause:3.10", resources: {requests: {cpu: 1m, memory: 1Mi, ephemeral-storage: 1Mi}}}
    volumes:
    - {name: data, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
    - {name: token, projected: {sources: [{serviceAccountToken: {path: token, expirationSeconds: 3600}}]}}
---
- apiVersion: v1
  kind: Pod
  metadata: {name: seed}
  spec:
    initContainers: [{name: sidecar, image: "registry.k8s.io/pause:3.10", restartPolicy: Always, resources: {requests: {cpu: 1m, memory: 1Mi}}}]
    containers:
    - name: a
      image: registry.k8s.io/pause:3.10
      resources: {requests: {cpu: 1m, memory: 1Mi}, limits: {cpu: "1", memory: 64Mi}}
      livenessProbe: {exec: {command: [/absent]}, periodSeconds: 1, failureThreshold: 1, terminationGracePeriodSeconds: 1}
---
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: seed, annotations: {deployment.kubernetes.io/revision: "70000"}}
  spec: {strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}, selector: {matchLabels: {app: seed}}, template: template}
---
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    name: seed
    labels: {app: seed}
    annotations: {deployment.kubernetes.io/revision: "70000", deployment.kubernetes.io/desired-replicas: "70000", deployment.kubernetes.io/max-replicas: "70000"}
  spec: {selector: {matchLabels: {app: seed}}, template: template}
- workload
---
- {apiVersion: v1, kind: ReplicationController, metadata: {name: seed}, spec: {template: template}}
---
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: seed}
  spec: {replicas: 2, podManagementPolicy: Parallel, ordinals: {start: 1}, selector: {matchLabels: {app: seed}}, template: template}
---
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: seed}, spec: {selector: {matchLabels: {app: seed}}, template: template}}
---
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: seed, annotations: {deprecated.daemonset.template.generation: "70000"}}
  spec: {updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}, selector: {matchLabels: {app: seed}}, template: template}
---
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: seed, labels: {app: seed}}, revision: 1, data: {spec: {}}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: seed}, spec: {selector: {matchLabels: {app: seed}}, template: template}}
---
- apiVersion: batch/v1
  kind: Job
  metadata: {name: seed}
  spec:
    completions: 1
    activeDeadlineSeconds: 100
    ttlSecondsAfterFinished: 100
    template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox, command: ["true"]}]}}
---
- apiVersion: batch/v1
  kind: Job
  metadata: {name: seed}
  spec:
    completions: 2
    completionMode: Indexed
    backoffLimitPerIndex: 1
    maxFailedIndexes: 1
    successPolicy: {rules: [{succeededCount: 1}]}
    template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox, command: ["false"]}]}}
---
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: seed}
  spec:
    schedule: "* * * * *"
    concurrencyPolicy: Forbid
    jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox, command: ["true"]}]}}}}
  status: {lastScheduleTime: "2020-01-01T00:00:00Z"}
---
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: seed}
  spec:
    scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: seed}
    maxReplicas: 2147483647
    metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
    - {type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 1Ki}}}
    behavior:
      scaleDown: {stabilizationWindowSeconds: 0, policies: [{type: Pods, value: 4, periodSeconds: 60}]}
      scaleUp: {policies: [{type: Percent, value: 100, periodSeconds: 15}, {type: Pods, value: 1, periodSeconds: 15}]}
- workload
---
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: seed}, spec: {minAvailable: 1, selector: {}}}
- workload
---
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: seed}, spec: {maxUnavailable: 1, selector: {}}}
- workload
---
- apiVersion: v1
  kind: LimitRange
  metadata: {name: seed}
  spec: {limits: [{type: Container, default: {cpu: "1", memory: 1Gi}, maxLimitRequestRatio: {memory: "100000"}}, {type: Pod}]}
- workload
---
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: seed}, spec: {hard: {cpu: "1", memory: 1Gi}}, status: {used: {cpu: "0", memory: "0"}}}
- workload
---
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: seed}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: seed}
  spec:
    containers: [{name: a, image: "registry.k8s.io/pause:3.10", volumeMounts: [{name: a, mountPath: /a}]}]
    volumes: [{name: a, persistentVolumeClaim: {claimName: seed}}]
---
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: seed}, handler: runc, overhead: {podFixed: {cpu: 1m, memory: 1Mi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: seed}
  spec: {runtimeClassName: seed, containers: [{name: a, image: "registry.k8s.io/pause:3.10", resources: {requests: {cpu: 1m, memory: 1Mi}}}]}
---
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: seed}, value: 1}
- {apiVersion: v1, kind: Pod, metadata: {name: seed}, spec: {priorityClassName: seed, containers: [{name: a, image: "registry.k8s.io/pause:3.10"}]}}
---
- apiVersion: v1
  kind: Node
  metadata: {name: seed}
  spec: {taints: [{key: seed, effect: NoExecute, timeAdded: "2020-01-01T00:00:00Z"}]}
  status:
    capacity: {cpu: "2", memory: 4Gi, pods: "110"}
    allocatable: {cpu: "2", memory: 4Gi, pods: "110"}
    conditions: [{type: Ready, status: "True"}]
    images: [{names: ["registry.k8s.io/pause:3.10"], sizeBytes: 1}]
- apiVersion: v1
  kind: Pod
  metadata: {name: seed}
  spec:
    tolerations: [{operator: Exists, effect: NoSchedule}, {operator: Exists, effect: NoExecute, tolerationSeconds: 9223372036854775807}]
    containers: [{name: a, image: "registry.k8s.io/pause:3.10", resources: {requests: {cpu: 1m, memory: 1Mi}}}]
---
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata: {name: seed, namespace: kube-node-lease}
  spec: {holderIdentity: seed, leaseDurationSeconds: 15, renewTime: "2020-01-01T00:00:00.000000Z"}
- {apiVersion: v1, kind: Node, metadata: {name: seed}, spec: {taints: [{key: seed, effect: NoSchedule}]}}
---
- apiVersion: v1
  kind: Secret
  metadata: {name: bootstrap-token-seed, namespace: kube-system}
  type: bootstrap.kubernetes.io/token
  stringData: {token-id: seed, token-secret: "0123456789abcdef", usage-bootstrap-signing: "true", expiration: "2030-01-01T00:00:00Z"}
---
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: seed, labels: {kubernetes.io/service-name: seed}, annotations: {endpoints.kubernetes.io/last-change-trigger-time: "2030-01-01T00:00:00Z"}}
  addressType: IPv4
  endpoints: [{addresses: [192.0.2.1]}]
  ports: [{name: "", port: 80}]
- {apiVersion: v1, kind: Service, metadata: {name: seed}, spec: {ports: [{port: 80}]}}
---
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: seed}
  spec:
    driver: seed.example.com
    pool: {name: seed, generation: 1, resourceSliceCount: 1}
    allNodes: true
    devices:
    - name: a
      allowMultipleAllocations: true
      capacity: {memory: {value: 8Gi, requestPolicy: {default: 1Gi, validRange: {min: 1Gi, step: 1Gi}}}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: seed}
  spec: {devices: {requests: [{name: a, exactly: {deviceClassName: seed, capacity: {requests: {memory: 1500Mi}}}}]}}
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: seed}, spec: {selectors: [{cel: {expression: 'device.driver == "seed.example.com"'}}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: seed}, spec: {resourceClaims: [{name: a, resourceClaimName: seed}], containers: [{name: a, image: busybox}]}}
---
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: seed}
  spec:
    devices:
      requests:
      - {name: a, exactly: {deviceClassName: seed, count: 1, capacity: {requests: {memory: 1Gi}}}}
      - {name: b, firstAvailable: [{name: c, deviceClassName: seed, count: 1}]}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: seed}
  spec:
    driver: seed.example.com
    pool: {name: seed, generation: 1, resourceSliceCount: 1}
    allNodes: true
    devices: [{name: a, allowMultipleAllocations: true, capacity: {memory: {value: 8Gi, requestPolicy: {default: 1Gi, validRange: {min: 1Gi, step: 1Gi}}}}}]
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: seed}, spec: {selectors: [{cel: {expression: 'device.driver == "seed.example.com"'}}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: seed}, spec: {resourceClaims: [{name: a, resourceClaimName: seed}], containers: [{name: a, image: busybox}]}}
