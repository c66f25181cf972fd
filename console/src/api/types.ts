// The parts of the API's objects that the console reads.

export type Labels = Record<string, string>;

export interface Metadata {
  name: string;
  namespace?: string;
  uid: string;
  resourceVersion: string;
  creationTimestamp: string;
  deletionTimestamp?: string;
  labels?: Labels;
  annotations?: Labels;
  finalizers?: string[];
  ownerReferences?: { apiVersion: string; kind: string; name: string; uid: string; controller?: boolean }[];
}

export interface Condition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
  lastTransitionTime?: string;
}

export interface KubeObject {
  metadata: Metadata;
  status?: { conditions?: Condition[] };
}

export interface ObjectList<T> {
  metadata: { resourceVersion: string; continue?: string; remainingItemCount?: number };
  items: T[];
}

export interface Container {
  name: string;
  image: string;
}

export interface PodSpec {
  nodeName?: string;
  containers: Container[];
  initContainers?: Container[];
  volumes?: { name: string; emptyDir?: object; ephemeral?: object; persistentVolumeClaim?: { claimName: string } }[];
}

export interface ContainerStatus {
  name: string;
  ready: boolean;
  restartCount: number;
  containerID?: string;
  state: { running?: object; waiting?: { reason: string }; terminated?: { reason: string } };
  lastState?: { terminated?: object };
}

export interface Pod extends KubeObject {
  spec: PodSpec;
  status: {
    phase: string;
    reason?: string;
    conditions?: Condition[];
    containerStatuses?: ContainerStatus[];
    initContainerStatuses?: ContainerStatus[];
  };
}

export interface Selector {
  matchLabels?: Labels;
  matchExpressions?: { key: string; operator: string; values?: string[] }[];
}

export interface Workload extends KubeObject {
  spec: { replicas?: number; selector: Selector; template: { metadata: { labels?: Labels }; spec: PodSpec } };
}

export interface StatefulSet extends KubeObject {
  spec: {
    volumeClaimTemplates?: { metadata: { name: string } }[];
    persistentVolumeClaimRetentionPolicy?: { whenDeleted?: string; whenScaled?: string };
  };
}

export interface Service extends KubeObject {
  spec: { selector?: Labels };
}

interface IngressBackend {
  service?: { name: string };
}

export interface Ingress extends KubeObject {
  spec: { defaultBackend?: IngressBackend; rules?: { http?: { paths: { backend: IngressBackend }[] } }[] };
}

export interface KubeNode extends KubeObject {
  spec: { unschedulable?: boolean };
  status: { capacity?: Labels; conditions?: Condition[] };
}

export interface KubeEvent extends KubeObject {
  type: string;
  reason: string;
  message?: string;
  count?: number;
  lastTimestamp?: string;
  eventTime?: string;
  series?: { count: number; lastObservedTime: string };
}

export interface Column {
  name: string;
  format: string;
  priority: number;
  description: string;
}

export interface Table {
  metadata: ObjectList<never>["metadata"];
  columnDefinitions?: Column[] | null;
  rows?: { cells: unknown[]; object: KubeObject }[] | null;
}

export interface ObjectName {
  /** As kubectl takes it: "deployments.apps". */
  resource: string;
  namespace: string;
  name: string;
}

export interface Explanation {
  health: "healthy" | "unknown" | "progressing" | "trouble";
  cause: string;
  remedy: string;
  culprit?: ObjectName & { kind: string };
}
