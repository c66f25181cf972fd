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

interface SecurityContext {
  runAsNonRoot?: boolean;
  runAsUser?: number;
}

export interface Container {
  name: string;
  image: string;
  command?: string[];
  args?: string[];
  securityContext?: SecurityContext;
  ports?: { name?: string; containerPort: number; protocol?: string }[];
  env?: {
    name: string;
    value?: string;
    valueFrom?: Record<string, { name?: string; key?: string; fieldPath?: string; resource?: string }>;
  }[];
  envFrom?: Partial<Record<"configMapRef" | "secretRef", { name: string }>>[];
  resources?: { requests?: Labels; limits?: Labels };
}

export interface PodSpec {
  securityContext?: SecurityContext;
  nodeName?: string;
  containers: Container[];
  initContainers?: Container[];
  ephemeralContainers?: Container[];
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
    ephemeralContainerStatuses?: ContainerStatus[];
  };
}

export interface Selector {
  matchLabels?: Labels;
  matchExpressions?: { key: string; operator: string; values?: string[] }[];
}

export interface Workload extends KubeObject {
  spec: { replicas?: number; selector: Selector; template: { metadata: { labels?: Labels }; spec: PodSpec } };
}

export interface CronJob extends KubeObject {
  spec: { jobTemplate: { metadata?: { labels?: Labels; annotations?: Labels }; spec: Workload["spec"] } };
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

export interface IngressBackend {
  service?: { name: string; port: { name?: string; number?: number } };
  resource?: { kind: string; name: string };
}

export interface Ingress extends KubeObject {
  spec: {
    defaultBackend?: IngressBackend;
    tls?: { hosts?: string[]; secretName?: string }[];
    rules?: { host?: string; http?: { paths: { path?: string; pathType: string; backend: IngressBackend }[] } }[];
  };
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
  type: string;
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

export interface Change {
  revision: number;
  time: string;
  change: "created" | "changed" | "deleted";
  /** The field manager. */
  by: string;
  /** Empty for a change that an earlier release has stored. */
  user: string;
  fields: string[];
  object: ObjectName & { kind: string };
  /** Why an explanation offers no revert of it. */
  reason?: string;
  /** What must follow its revert, so that it reaches the pods. */
  nextStep?: string;
}

export type Health = "healthy" | "ready" | "unknown" | "progressing" | "trouble";

export interface Hop {
  name: string;
  health: Health;
  text: string;
  object?: ObjectName;
}

/** One start of a container. */
export interface Run {
  pod: string;
  container: string;
  template: string;
  started: string;
  readySeconds: number;
  died: boolean;
  ended?: string;
  reason?: string;
  exitCode?: number;
}

export interface Explanation {
  health: Health;
  /** With "unknown": something unusual was seen. */
  note?: boolean;
  /** Of a pod or workload, newest first. */
  runs?: Run[];
  cause: string;
  remedy: string;
  culprit?: ObjectName & { kind: string };
  /** Of the request that was followed. */
  hops?: Hop[];
  /** The last one that may have caused the trouble. */
  change?: Change;
  /** Takes the place of `change` if a revert could do harm. */
  changeWithoutRevert?: Change;
}

/** The server's OpenID provider. The issuer is empty if it has none. */
export interface Provider {
  issuer: string;
  clientId: string;
  scopes?: string[];
  /** Whether the server calls the provider, as a client of its own. */
  onServer?: boolean;
}

/** What a tab keeps of its login. */
export interface Saved {
  token: string;
  home: string;
  /** For a login at an OpenID provider. */
  renewal?: Renewal;
}

export interface Renewal {
  refreshToken: string;
  due: number;
  /** All sessions with this id end at one logout. */
  login?: string;
}
