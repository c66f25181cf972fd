import { request } from "../../api/client";
import { builtInPath, kindNamed, knownKind } from "../../api/kinds";
import { controllerOf, isWorkload, listPods, podStatus, podsPath, selects } from "../../api/pods";
import type { Ingress, KubeObject, ObjectList, ObjectName, Pod, Service, Workload } from "../../api/types";
import type { Subject } from "./subject";

/** From left to right. Claims and nodes share the last column. */
const COLUMNS = { Ingress: 0, Service: 1, Pod: 3, PersistentVolumeClaim: 4, Node: 4 } as Record<string, number>;
const WORKLOAD_COLUMN = 2;
const MOST_OF_COLUMN = 6;
const MOST_LISTED = 1000;

export interface Vertex extends ObjectName {
  id: string;
  kind: string;
  status?: string;
}

export interface Graph {
  /** Without empty ones. */
  columns: { shown: Vertex[]; more: number }[];
  /** Pairs of ids. */
  edges: [string, string][];
}

interface Related {
  ingresses: Ingress[];
  services: Service[];
  pods: Pod[];
}

function backendsOf({ spec }: Ingress): string[] {
  const backends = [
    spec.defaultBackend,
    ...(spec.rules ?? []).flatMap((rule) => rule.http?.paths.map((path) => path.backend) ?? []),
  ];
  return backends.flatMap((backend) => backend?.service?.name ?? []);
}

function claimsOf(pod: Pod): string[] {
  return (pod.spec.volumes ?? []).flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []);
}

/** What the user may not list is left out. */
async function findRelated({ kind, object, pods: path }: Subject, signal: AbortSignal): Promise<Related> {
  const { namespace, name } = object.metadata;
  const list = async <T>(apiVersion: string, resource: string): Promise<T[]> => {
    const options = { query: { limit: MOST_LISTED }, signal };
    const found = namespace
      ? await request<ObjectList<T>>(builtInPath(apiVersion, resource, namespace), options).catch(() => {})
      : undefined;
    return found?.items ?? [];
  };
  const podsAt = (where?: string) => (where ? listPods(where, signal).catch(() => []) : []);
  const [allServices, allIngresses] = await Promise.all([
    list<Service>("v1", "services"),
    list<Ingress>("networking.k8s.io/v1", "ingresses"),
  ]);

  if (kind.id === "ingresses.networking.k8s.io") {
    const services = allServices.filter((each) => backendsOf(object as Ingress).includes(each.metadata.name));
    const serviceKind = knownKind("services");
    const pods = await Promise.all(
      services.slice(0, MOST_OF_COLUMN).map((each) => podsAt(serviceKind && podsPath(serviceKind, each))),
    );
    return { ingresses: [object as Ingress], services, pods: pods.flat() };
  }
  const pods =
    kind.id === "persistentvolumeclaims"
      ? (await list<Pod>("v1", "pods")).filter((pod) => claimsOf(pod).includes(name))
      : await podsAt(path);
  const labelSets = [
    ...pods.map((pod) => pod.metadata.labels),
    isWorkload(kind) ? (object as Workload).spec.template.metadata.labels : {},
  ];
  const services =
    kind.id === "services"
      ? [object as Service]
      : allServices.filter((each) => labelSets.some((labels) => selects(each, labels)));
  const ingresses = allIngresses.filter((each) =>
    services.some((service) => backendsOf(each).includes(service.metadata.name)),
  );
  return { ingresses, services, pods };
}

/** The pod's controller; for a pod of a Deployment's ReplicaSet, the Deployment, unless the page is about that set. */
function workloadOf(pod: Pod, subject: Subject): { apiVersion: string; kind: string; name: string } | undefined {
  const owner = controllerOf(pod);
  const suffix = `-${pod.metadata.labels?.["pod-template-hash"]}`;
  if (owner?.kind !== "ReplicaSet" || !owner.name.endsWith(suffix) || subject.kind.kind === "ReplicaSet") {
    return owner?.kind === "Node" ? undefined : owner;
  }
  return { apiVersion: "apps/v1", kind: "Deployment", name: owner.name.slice(0, -suffix.length) };
}

export async function loadGraph(subject: Subject, signal: AbortSignal): Promise<Graph> {
  const { ingresses, services, pods } = await findRelated(subject, signal);
  const vertices = new Map<string, Vertex>();
  const edges = new Map<string, [string, string]>();
  const add = (
    apiVersion: string,
    kind: string,
    { name, namespace = "" }: { name: string; namespace?: string },
    status?: string,
  ) => {
    const id = `${kind}/${namespace}/${name}`;
    vertices.set(id, {
      id,
      kind,
      namespace,
      name,
      status: status ?? vertices.get(id)?.status,
      resource: kindNamed(apiVersion, kind)?.id ?? "",
    });
    return id;
  };
  const connect = (from: string, to: string) => edges.set(`${from} ${to}`, [from, to]);
  const addService = (service: KubeObject) => add("v1", "Service", service.metadata);

  // The subject first, so that it is never among the vertices that are left out.
  const own = add(subject.kind.apiVersion, subject.kind.kind, subject.object.metadata);
  for (const ingress of ingresses) {
    const id = add("networking.k8s.io/v1", "Ingress", ingress.metadata);
    for (const service of services)
      if (backendsOf(ingress).includes(service.metadata.name)) connect(id, addService(service));
  }
  if (isWorkload(subject.kind)) {
    const { labels } = (subject.object as Workload).spec.template.metadata;
    for (const service of services) if (selects(service, labels)) connect(addService(service), own);
  }
  // Pods with trouble first, for the same reason.
  for (const pod of [...pods].sort((a, b) => Number(podStatus(a) === "Running") - Number(podStatus(b) === "Running"))) {
    const { namespace } = pod.metadata;
    const id = add("v1", "Pod", pod.metadata, podStatus(pod));
    const workload = workloadOf(pod, subject);
    const owner = workload && add(workload.apiVersion, workload.kind, { name: workload.name, namespace });
    if (owner) connect(owner, id);
    for (const service of services)
      if (selects(service, pod.metadata.labels)) connect(addService(service), owner ?? id);
    for (const name of claimsOf(pod)) connect(id, add("v1", "PersistentVolumeClaim", { name, namespace }));
    if (pod.spec.nodeName) connect(id, add("v1", "Node", { name: pod.spec.nodeName }));
  }

  const columns = [0, 1, 2, 3, 4]
    .map((column) => [...vertices.values()].filter((vertex) => (COLUMNS[vertex.kind] ?? WORKLOAD_COLUMN) === column))
    .filter((all) => all.length > 0)
    .map((all) => ({ shown: all.slice(0, MOST_OF_COLUMN), more: Math.max(0, all.length - MOST_OF_COLUMN) }));
  return { columns, edges: [...edges.values()] };
}

export function hasRelations({ kind, pods }: Subject): boolean {
  return pods !== undefined || ["services", "ingresses.networking.k8s.io", "persistentvolumeclaims"].includes(kind.id);
}
