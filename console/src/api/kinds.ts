import { type Loaded, useLoad } from "../lib/hooks";
import { ApiError, request } from "./client";

export interface Kind {
  /** As kubectl takes it: "deployments.apps". */
  id: string;
  group: string;
  apiVersion: string;
  resource: string;
  kind: string;
  namespaced: boolean;
  verbs: string[];
  shortNames: string[];
  subresources: string[];
}

interface DiscoveredResource {
  resource: string;
  responseKind?: { kind: string };
  scope: string;
  verbs?: string[];
  shortNames?: string[];
  subresources?: { subresource: string }[];
}

interface Discovery {
  items: { metadata: { name?: string }; versions?: { version: string; resources?: DiscoveredResource[] }[] }[];
}

let known = new Map<string, Kind>();

/** The kinds that can be listed, each in the version that the server prefers. */
export async function loadKinds(): Promise<Kind[]> {
  const accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
  const answers = await Promise.all(["/api", "/apis"].map((path) => request<Discovery>(path, { accept })));
  const kinds = new Map<string, Kind>();
  for (const { metadata, versions = [] } of answers.flatMap((answer) => answer.items)) {
    const group = metadata.name ?? "";
    for (const { version, resources = [] } of versions) {
      for (const { resource, responseKind, scope, verbs = [], shortNames = [], subresources = [] } of resources) {
        const id = group ? `${resource}.${group}` : resource;
        if (kinds.has(id) || !responseKind || !verbs.includes("list")) continue;
        kinds.set(id, {
          ...{ id, group, resource, verbs, shortNames, kind: responseKind.kind },
          apiVersion: group ? `${group}/${version}` : version,
          namespaced: scope === "Namespaced",
          subresources: subresources.map((each) => each.subresource),
        });
      }
    }
  }
  known = kinds;
  return [...kinds.values()];
}

/** Among the kinds that were loaded last. */
export function knownKind(id: string): Kind | undefined {
  return known.get(id);
}

export function kindNamed(apiVersion: string, kind: string): Kind | undefined {
  const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
  return [...known.values()].find((each) => each.group === group && each.kind === kind);
}

export async function findKind(id: string): Promise<Kind> {
  const kind = known.get(id) ?? (await loadKinds()).find((each) => each.id === id);
  if (!kind) throw new ApiError(404, `The server has no kind "${id}".`);
  return kind;
}

export function useKind(id: string): Loaded<Kind> {
  const loaded = useLoad(id, () => findKind(id));
  return known.has(id) ? { data: known.get(id) } : loaded;
}

/** Of an object, or without a name of a collection. */
export function pathOf(kind: Pick<Kind, "apiVersion" | "resource" | "namespaced">, namespace = "", name = ""): string {
  const scope = kind.namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  const prefix = kind.apiVersion.includes("/") ? "/apis" : "/api";
  return `${prefix}/${kind.apiVersion}${scope}/${kind.resource}${name && `/${encodeURIComponent(name)}`}`;
}

/** The same for a namespaced kind that every cluster has: `builtInPath("apps/v1", "replicasets", "shop")`. */
export function builtInPath(apiVersion: string, resource: string, namespace = "", name = ""): string {
  return pathOf({ apiVersion, resource, namespaced: true }, namespace, name);
}

/** "NetworkPolicies", from the kind and its resource. */
export function pluralOf({ kind, resource }: Kind): string {
  const lower = kind.toLowerCase();
  const differs = [...lower].findIndex((letter, at) => letter !== resource[at]);
  const shared = differs < 0 ? kind.length : differs;
  return shared < kind.length - 1 ? kind : kind.slice(0, shared) + resource.slice(shared);
}
