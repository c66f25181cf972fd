# A valid object of each kind that the generator starts from. Values of fields found here are also put into other objects.
# The word "seed" in names is replaced where another object is to be made.
apiVersion: v1
kind: ConfigMap
metadata: {name: seed, labels: {app: seed}, annotations: {note: text}}
data: {key: value, file.txt: "a\nb\n"}
binaryData: {bin: AAEC}
---
apiVersion: v1
kind: Secret
metadata: {name: seed}
type: Opaque
data: {password: c2VjcmV0}
stringData: {user: admin}
---
apiVersion: v1
kind: Secret
metadata: {name: seed-tls}
type: kubernetes.io/tls
data: {tls.crt: "", tls.key: ""}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: seed}
secrets: [{name: seed}]
imagePullSecrets: [{name: registry}]
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata: {name: seed}
spec:
  selector: {app: seed}
  ports: [{name: http, port: 80, targetPort: 8080, protocol: TCP}, {name: dns, port: 53, targetPort: dns, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: seed-lb}
spec:
  type: LoadBalancer
  selector: {app: seed}
  externalTrafficPolicy: Local
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 100}}
  loadBalancerSourceRanges: [10.0.0.0/8]
  loadBalancerClass: example.com/lb
  allocateLoadBalancerNodePorts: false
  ipFamilies: [IPv4]
  ipFamilyPolicy: SingleStack
  externalIPs: [192.0.2.1]
  trafficDistribution: PreferClose
  ports: [{port: 443, appProtocol: https}]
---
apiVersion: v1
kind: Service
metadata: {name: seed-name}
spec: {type: ExternalName, externalName: example.com}
---
apiVersion: v1
kind: Endpoints
metadata: {name: seed}
subsets:
- addresses: [{ip: 192.0.2.1, hostname: a, nodeName: node-1, targetRef: {kind: Pod, name: seed, namespace: generated}}]
  notReadyAddresses: [{ip: 192.0.2.2}]
  ports: [{name: http, port: 80, protocol: TCP, appProtocol: http}]
---
apiVersion: v1
kind: Event
metadata: {name: seed, namespace: generated}
involvedObject: {apiVersion: v1, kind: Pod, name: seed, namespace: generated, fieldPath: "spec.containers{a}"}
reason: Started
message: Started container
type: Normal
count: 2
firstTimestamp: "2026-01-01T00:00:00Z"
lastTimestamp: "2026-01-01T00:00:00Z"
source: {component: kubelet, host: node-1}
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: seed-new, namespace: generated}
regarding: {apiVersion: v1, kind: Pod, name: seed, namespace: generated}
related: {kind: Node, name: node-1}
reason: Started
action: Binding
note: Started container
type: Normal
eventTime: "2026-01-01T00:00:00.000000Z"
reportingController: example.com/controller
reportingInstance: instance-1
series: {count: 2, lastObservedTime: "2026-01-01T00:00:00.000000Z"}
---
apiVersion: v1
kind: LimitRange
metadata: {name: seed, namespace: limited}
spec:
  limits:
  - {type: Container, max: {memory: 900Gi}, min: {cpu: 1m}, maxLimitRequestRatio: {memory: "100000"}}
  - {type: PersistentVolumeClaim, max: {storage: 100Ti}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: seed, namespace: limited}
spec:
  hard: {services.nodeports: "100", count/jobs.batch: "1000", requests.storage: 900Ti}
  scopeSelector: {matchExpressions: []}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: seed-scoped, namespace: limited}
spec:
  hard: {pods: "1000"}
  scopes: [BestEffort]
  scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [high]}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: seed}
---
apiVersion: v1
kind: Node
metadata: {name: seed, labels: {kubernetes.io/hostname: seed}}
spec: {podCIDR: 10.244.9.0/24, podCIDRs: [10.244.9.0/24], providerID: "x://seed", unschedulable: true, taints: [{key: a, value: b, effect: NoSchedule}]}
status:
  capacity: {cpu: "2", memory: 4Gi, pods: "110"}
  allocatable: {cpu: "2", memory: 4Gi, pods: "110"}
  addresses: [{type: InternalIP, address: 192.0.2.9}, {type: Hostname, address: seed}]
  conditions: [{type: Ready, status: "True", reason: KubeletReady, message: ready}]
  nodeInfo: {architecture: amd64, kubeletVersion: v1.32.3, operatingSystem: linux}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: seed}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: manual
  volumeMode: Filesystem
  mountOptions: [ro]
  claimRef: {namespace: generated, name: seed}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-1]}]}]}}
  local: {path: /mnt/data}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: seed-csi}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  csi: {driver: csi.example.com, volumeHandle: v1, fsType: ext4, volumeAttributes: {a: b}, nodeStageSecretRef: {name: s, namespace: generated}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: seed}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: manual
  volumeMode: Filesystem
  selector: {matchLabels: {a: b}}
  resources: {requests: {storage: 1Gi}, limits: {storage: 2Gi}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: seed-from}
spec:
  accessModes: [ReadWriteMany, ReadOnlyMany]
  dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: s}
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Pod
metadata: {name: seed}
spec: {containers: [{name: a, image: nginx}]}
---
apiVersion: v1
kind: Pod
metadata: {name: seed-rich, labels: {app: seed}}
spec: &pod
  serviceAccountName: default
  automountServiceAccountToken: false
  restartPolicy: Always
  terminationGracePeriodSeconds: 10
  activeDeadlineSeconds: 1000
  dnsPolicy: ClusterFirst
  dnsConfig: {nameservers: [192.0.2.1], searches: [example.com], options: [{name: ndots, value: "2"}]}
  nodeSelector: {disk: ssd}
  hostname: host
  subdomain: sub
  schedulerName: nobody
  hostAliases: [{ip: 192.0.2.1, hostnames: [a.example.com]}]
  imagePullSecrets: [{name: registry}]
  enableServiceLinks: false
  readinessGates: [{conditionType: example.com/ready}]
  shareProcessNamespace: true
  os: {name: linux}
  tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 10}, {operator: Exists}]
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: seed}}, minDomains: 2, nodeAffinityPolicy: Honor, nodeTaintsPolicy: Ignore, matchLabelKeys: [x]}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Gt, values: ["1"]}], matchFields: [{key: metadata.name, operator: In, values: [node-1]}]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: a, operator: Exists}]}}]
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {app: seed}}, namespaces: [generated]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, podAffinityTerm: {topologyKey: zone, labelSelector: {matchExpressions: [{key: a, operator: NotIn, values: [b]}]}, namespaceSelector: {}}}]
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname}}]
  securityContext:
    runAsUser: 1000
    runAsGroup: 1000
    runAsNonRoot: true
    fsGroup: 2000
    fsGroupChangePolicy: OnRootMismatch
    supplementalGroups: [3000]
    supplementalGroupsPolicy: Merge
    seccompProfile: {type: RuntimeDefault}
    seLinuxOptions: {level: "s0:c1,c2"}
    appArmorProfile: {type: Localhost, localhostProfile: p}
    sysctls: [{name: net.ipv4.ip_local_port_range, value: 1024 65535}]
  initContainers:
  - {name: init, image: busybox, command: [sh, -c, "true"]}
  - {name: sidecar, image: busybox, restartPolicy: Always, startupProbe: {exec: {command: ["true"]}}}
  containers:
  - name: a
    image: registry.example.com/nginx:1.25
    command: [nginx]
    args: [-g, "$(A)"]
    workingDir: /work
    ports: [{name: http, containerPort: 80, protocol: TCP}, {containerPort: 53, protocol: UDP, hostPort: 5353, hostIP: 127.0.0.1}]
    env:
    - {name: A, value: b}
    - {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
    - {name: D, valueFrom: {configMapKeyRef: {name: seed, key: key, optional: true}}}
    - {name: E, valueFrom: {secretKeyRef: {name: seed, key: password}}}
    envFrom: [{configMapRef: {name: seed}}, {prefix: P_, secretRef: {name: seed, optional: true}}]
    resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: "1", memory: 128Mi, ephemeral-storage: 1Gi}}
    volumeMounts:
    - {name: config, mountPath: /config, readOnly: true}
    - {name: data, mountPath: /data, subPath: a, mountPropagation: HostToContainer}
    livenessProbe: {httpGet: {path: /, port: http, scheme: HTTP, httpHeaders: [{name: X, value: y}]}, periodSeconds: 5, terminationGracePeriodSeconds: 5}
    readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 1, successThreshold: 2}
    startupProbe: {grpc: {port: 80, service: s}, failureThreshold: 30}
    lifecycle: {postStart: {exec: {command: ["true"]}}, preStop: {sleep: {seconds: 5}}}
    terminationMessagePath: /dev/log
    terminationMessagePolicy: FallbackToLogsOnError
    imagePullPolicy: IfNotPresent
    stdin: true
    tty: true
    securityContext:
      privileged: false
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      procMount: Default
      capabilities: {add: [NET_ADMIN], drop: [ALL]}
  volumes:
  - {name: config, configMap: {name: seed, defaultMode: 256, items: [{key: key, path: a/b, mode: 292}], optional: true}}
  - {name: data, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
  - {name: secret, secret: {secretName: seed}}
  - {name: host, hostPath: {path: /tmp, type: Directory}}
  - {name: claim, persistentVolumeClaim: {claimName: seed, readOnly: true}}
  - {name: down, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}, {path: cpu, resourceFieldRef: {containerName: a, resource: limits.cpu}}]}}
  - name: projected
    projected:
      sources:
      - serviceAccountToken: {path: token, expirationSeconds: 3600, audience: a}
      - configMap: {name: seed}
      - secret: {name: seed, items: [{key: password, path: p}]}
      - downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
  - {name: ephemeral, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
  - {name: csi, csi: {driver: csi.example.com, volumeAttributes: {a: b}}}
  - {name: nfs, nfs: {server: 192.0.2.1, path: /export}}
---
apiVersion: v1
kind: PodTemplate
metadata: {name: seed}
template: {metadata: {labels: {app: seed}}, spec: {containers: [{name: a, image: nginx}]}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: seed}
spec: {replicas: 1, minReadySeconds: 1, selector: {app: seed}, template: {metadata: {labels: {app: seed}}, spec: {containers: [{name: a, image: nginx}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: seed}
spec:
  replicas: 2
  minReadySeconds: 1
  progressDeadlineSeconds: 100
  revisionHistoryLimit: 3
  paused: true
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}
  selector: {matchLabels: {app: seed}, matchExpressions: [{key: app, operator: In, values: [seed]}]}
  template: {metadata: {labels: {app: seed}, annotations: {a: b}}, spec: {containers: [{name: a, image: nginx}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: seed-rich}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: seed}}
  template:
    metadata: {labels: {app: seed}}
    spec: {containers: [{name: a, image: "nginx:latest", ports: [{containerPort: 80}], env: [{name: A, value: "1"}, {name: B, value: "2"}]}], volumes: [{name: v, emptyDir: {}}]}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: seed}
spec: {replicas: 0, selector: {matchLabels: {app: seed}}, template: {metadata: {labels: {app: seed}}, spec: {containers: [{name: a, image: nginx}]}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: seed}
spec:
  serviceName: seed
  replicas: 1
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}
  ordinals: {start: 1}
  minReadySeconds: 1
  selector: {matchLabels: {app: seed}}
  template: {metadata: {labels: {app: seed}}, spec: {containers: [{name: a, image: nginx, volumeMounts: [{name: data, mountPath: /data}]}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: seed}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: seed}}
  template: {metadata: {labels: {app: seed}}, spec: {containers: [{name: a, image: nginx}]}}
---
apiVersion: apps/v1
kind: ControllerRevision
metadata: {name: seed}
revision: 1
data: {spec: {a: 1}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: seed}
spec:
  completions: 3
  parallelism: 2
  backoffLimit: 2
  activeDeadlineSeconds: 100
  ttlSecondsAfterFinished: 100
  completionMode: Indexed
  suspend: true
  podReplacementPolicy: Failed
  podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {containerName: a, operator: In, values: [42]}}, {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]}
  template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: seed-plain}
spec: {template: {spec: {restartPolicy: OnFailure, containers: [{name: a, image: busybox}]}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: seed}
spec:
  schedule: "*/5 * * * *"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 10
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 0
  suspend: true
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: busybox}]}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: seed}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: seed}
  minReplicas: 1
  maxReplicas: 5
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  - {type: Pods, pods: {metric: {name: qps, selector: {matchLabels: {a: b}}}, target: {type: AverageValue, averageValue: 1k}}}
  - {type: Object, object: {metric: {name: rps}, describedObject: {kind: Service, name: seed}, target: {type: Value, value: "10"}}}
  - {type: External, external: {metric: {name: queue}, target: {type: AverageValue, averageValue: "3"}}}
  - {type: ContainerResource, containerResource: {name: memory, container: a, target: {type: AverageValue, averageValue: 1Gi}}}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 10, selectPolicy: Min, policies: [{type: Pods, value: 4, periodSeconds: 60}]}
    scaleUp: {policies: [{type: Percent, value: 100, periodSeconds: 15}]}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: seed-old}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: seed}, minReplicas: 1, maxReplicas: 5, targetCPUUtilizationPercentage: 50}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: seed}
spec: {minAvailable: 1, selector: {matchLabels: {app: seed}}, unhealthyPodEvictionPolicy: AlwaysAllow}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: seed}
spec:
  ingressClassName: nginx
  defaultBackend: {service: {name: seed, port: {number: 80}}}
  tls: [{hosts: [a.example.com], secretName: seed-tls}]
  rules:
  - {host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: seed, port: {name: http}}}}]}}
  - {host: "*.example.com", http: {paths: [{path: /x, pathType: Exact, backend: {resource: {apiGroup: example.com, kind: Bucket, name: b}}}]}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: seed}
spec: {controller: example.com/ingress, parameters: {apiGroup: example.com, kind: Parameters, name: p, scope: Namespace, namespace: generated}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: seed}
spec:
  podSelector: {matchLabels: {app: seed}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {}}, {namespaceSelector: {matchLabels: {a: b}}}], ports: [{port: 80, protocol: TCP}, {port: http}]}]
  egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 100, endPort: 200}]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: seed}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list], resourceNames: [a]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: seed}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}
rules: [{nonResourceURLs: [/metrics], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: seed}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: seed}
subjects: [{kind: User, name: alice, apiGroup: rbac.authorization.k8s.io}, {kind: ServiceAccount, name: default, namespace: generated}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: seed}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: seed}
subjects: [{kind: Group, name: developers}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: seed}
provisioner: csi.example.com
parameters: {type: ssd}
reclaimPolicy: Retain
allowVolumeExpansion: true
mountOptions: [ro]
volumeBindingMode: WaitForFirstConsumer
allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [a]}]}]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: seed.example.com}
spec: {attachRequired: false, podInfoOnMount: true, volumeLifecycleModes: [Ephemeral], fsGroupPolicy: File, tokenRequests: [{audience: a, expirationSeconds: 3600}], requiresRepublish: true, storageCapacity: true}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: seed}
spec: {drivers: [{name: csi.example.com, nodeID: n, topologyKeys: [zone], allocatable: {count: 5}}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata: {name: seed}
storageClassName: seed
capacity: 1Gi
maximumVolumeSize: 1Gi
nodeTopology: {matchLabels: {zone: a}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: seed}
spec: {attacher: csi.example.com, nodeName: node-1, source: {persistentVolumeName: seed}}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: seed}
value: 100
preemptionPolicy: Never
description: text
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: seed}
spec: {holderIdentity: a, leaseDurationSeconds: 15, acquireTime: "2026-01-01T00:00:00.000000Z", renewTime: "2026-01-01T00:00:00.000000Z", leaseTransitions: 1}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: seed}
handler: runc
overhead: {podFixed: {cpu: 10m}}
scheduling: {nodeSelector: {a: b}, tolerations: [{key: a, operator: Exists}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: seed, labels: {kubernetes.io/service-name: seed}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1], conditions: {ready: true, serving: true, terminating: false}, hostname: a, nodeName: node-1, zone: z, hints: {forZones: [{name: z}]}, targetRef: {kind: Pod, name: seed}}]
ports: [{name: http, port: 80, protocol: TCP, appProtocol: http}]
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: seed}
spec:
  signerName: example.com/signer
  usages: [client auth, digital signature]
  expirationSeconds: 3600
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIR01HNENBUUF3RERFS01BZ0dBMVVFQXd3QllUQlpNQk1HQnlxR1NNNDlBZ0VHQ0NxR1NNNDlBd0VIQTBJQQpCREcxMHI2YURXU0x2UDk1VHhCaUJVbWhOT09BMFltMXBzZzM5S1dwZm9wQ3ZuUWp3bStuSlJyNFBPUjJhUVBhCnlCaStXRDFNT1ZCTDZZdVNXY2VFYmFLZ0FEQUtCZ2dxaGtqT1BRUURBZ05JQURCRkFpQi9uUDVlTlp6RENZWHcKS2orZzdZQ2xRNWUvN0IzcERRS1E1cTdsdHU4M2RnSWhBUEo5TmhzQldOQjV3MjhzaDRDZHZoamNvV090dENZeApkcFZwRnhVU2dPSFoKLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: seed}
webhooks:
- name: seed.example.com
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: default, name: none, path: /validate, port: 443}}
  rules: [{apiGroups: [none.example.com], apiVersions: [v1], operations: [CREATE], resources: [things], scope: Namespaced}]
  failurePolicy: Ignore
  matchPolicy: Equivalent
  timeoutSeconds: 1
  objectSelector: {matchLabels: {none: none}}
  matchConditions: [{name: c, expression: "object.metadata.name != 'a'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: seed}
webhooks:
- name: seed.example.com
  sideEffects: NoneOnDryRun
  admissionReviewVersions: [v1]
  reinvocationPolicy: IfNeeded
  clientConfig: {url: "https://127.0.0.1:1/mutate"}
  rules: [{apiGroups: [none.example.com], apiVersions: [v1], operations: [UPDATE], resources: [things]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: seed}
spec:
  failurePolicy: Ignore
  matchConstraints: {resourceRules: [{apiGroups: [none.example.com], apiVersions: [v1], operations: [CREATE], resources: [things]}]}
  variables: [{name: v, expression: object.metadata.name}]
  validations: [{expression: "variables.v != 'a'", message: text, reason: Forbidden, messageExpression: "'b'"}]
  auditAnnotations: [{key: a, valueExpression: "'b'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: seed}
spec: {policyName: seed, validationActions: [Warn, Audit], matchResources: {namespaceSelector: {matchLabels: {a: b}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: seed}
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints: {resourceRules: [{apiGroups: [none.example.com], apiVersions: [v1], operations: [CREATE], resources: [things]}]}
  variables: [{name: v, expression: object.metadata.name}]
  mutations:
  - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{size: 1}}"}}
  - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/spec/name', value: variables.v}]"}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: seed}
spec: {policyName: seed, matchResources: {namespaceSelector: {matchLabels: {a: b}}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.seed.example.com}
spec:
  group: seed.example.com
  scope: Namespaced
  names: {plural: things, singular: thing, kind: Thing, listKind: ThingList, shortNames: [th], categories: [all]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}, scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}}
    additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.replicas, description: text, priority: 1, format: int32}]
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            properties:
              replicas: {type: integer, minimum: 0, maximum: 10, default: 1}
              color: {type: string, enum: [red, blue], pattern: "^[a-z]+$", maxLength: 10}
              list: {type: array, maxItems: 3, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name], items: {type: object, required: [name], properties: {name: {type: string}}}}
              any: {x-kubernetes-preserve-unknown-fields: true}
              port: {x-kubernetes-int-or-string: true}
              map: {type: object, additionalProperties: {type: string, nullable: true}}
              selector: {type: object, x-kubernetes-map-type: atomic, properties: {key: {type: string}, value: {type: string}}}
              set: {type: array, x-kubernetes-list-type: set, items: {type: string}}
              rows: {type: array, items: {type: object, properties: {a: {type: string}, free: {type: object}}}}
              open: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {inner: {type: object, properties: {a: {type: string}}}}}
              embedded: {type: object, x-kubernetes-embedded-resource: true, properties: {data: {type: string}}}
          status: {type: object, properties: {replicas: {type: integer}, selector: {type: string}}}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: seed}
spec: {cidrs: ["fd00:200::/112"]}  # of the other family, so that services get no addresses from it
---
apiVersion: networking.k8s.io/v1
kind: IPAddress
metadata: {name: 10.201.0.1}
spec: {parentRef: {group: example.com, resource: things, namespace: generated, name: seed}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: seed}
driverName: csi.example.com
parameters: {iops: "100"}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: seed}
spec:
  selectors: [{cel: {expression: 'device.driver == "gpu.example.com"'}}]
  config: [{opaque: {driver: gpu.example.com, parameters: {a: b}}}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: seed}
spec:
  devices:
    requests:
    - {name: a, exactly: {deviceClassName: seed, count: 2, selectors: [{cel: {expression: "true"}}]}}
    - {name: b, firstAvailable: [{name: large, deviceClassName: seed, allocationMode: All}, {name: small, deviceClassName: seed}]}
    constraints: [{requests: [a, b/small], matchAttribute: gpu.example.com/model}]
    config: [{requests: [a], opaque: {driver: gpu.example.com, parameters: {a: b}}}]
status:
  allocation:
    devices:
      results: [{request: a, driver: gpu.example.com, pool: node/a, device: gpu-0}]
      config: [{source: FromClaim, requests: [a], opaque: {driver: gpu.example.com, parameters: {a: b}}}]
    nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [a]}]}]}
  reservedFor: [{apiGroup: example.com, resource: things, name: a, uid: a}]
  devices: [{driver: gpu.example.com, pool: node/a, device: gpu-0, data: {a: b}, networkData: {interfaceName: eth1, ips: [10.0.0.1/24], hardwareAddress: a}}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: seed}
spec:
  metadata: {labels: {a: b}, annotations: {a: b}}
  spec: {devices: {requests: [{name: a, exactly: {deviceClassName: seed}}]}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: seed}
spec:
  driver: gpu.example.com
  pool: {name: node/a, generation: 1, resourceSliceCount: 1}
  nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [b]}]}]}
  devices:
  - name: gpu-0
    attributes: {model: {string: a}, example.com/cores: {int: 4}, shared: {bool: true}, driver: {version: 1.2.3}}
    capacity: {memory: {value: 8Gi}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: seed}
spec:
  matchingPrecedence: 500
  priorityLevelConfiguration: {name: seed}
  distinguisherMethod: {type: ByUser}
  rules: [{subjects: [{kind: Group, group: {name: developers}}], resourceRules: [{verbs: [get], apiGroups: ["*"], resources: ["*"], namespaces: ["*"]}], nonResourceRules: [{verbs: [get], nonResourceURLs: [/x]}]}]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: seed}
spec: {type: Limited, limited: {nominalConcurrencyShares: 5, lendablePercent: 10, limitResponse: {type: Queue, queuing: {queues: 8, handSize: 2, queueLengthLimit: 10}}}}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.seed.example.org}
spec: {group: seed.example.org, version: v1, groupPriorityMinimum: 100, versionPriority: 10, insecureSkipTLSVerify: true, service: {namespace: generated, name: none, port: 443}}
---
apiVersion: seed.example.com/v1
kind: Thing
metadata: {name: seed}
spec: {replicas: 1, color: red, list: [{name: a}], any: {x: 1}, port: 80, map: {a: b}, selector: {key: a, value: b}, set: [a, b], rows: [{a: b, free: {}}],
       open: {inner: {a: b}, x: 1}, embedded: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: b}, finalizers: [example.com/a]}, data: a}}
status: {replicas: 1, selector: a=b}
---
apiVersion: authentication.k8s.io/v1
kind: TokenReview
spec: {token: alice-token, audiences: [a]}
---
apiVersion: authentication.k8s.io/v1
kind: SelfSubjectReview
metadata: {}
---
apiVersion: authorization.k8s.io/v1
kind: SubjectAccessReview
spec: {user: alice, groups: [developers], uid: a, extra: {a: [b]}, resourceAttributes: {verb: get, group: apps, version: v1, resource: deployments, name: a, namespace: generated}}
---
apiVersion: authorization.k8s.io/v1
kind: LocalSubjectAccessReview
metadata: {namespace: generated}
spec: {user: alice, resourceAttributes: {verb: get, resource: pods, namespace: generated, subresource: log}}
---
apiVersion: authorization.k8s.io/v1
kind: SelfSubjectAccessReview
spec: {nonResourceAttributes: {path: /version, verb: get}}
---
apiVersion: authorization.k8s.io/v1
kind: SelfSubjectRulesReview
spec: {namespace: generated}
