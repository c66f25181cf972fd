import { listPods } from "../../api/pods";
import type { ContainerStatus } from "../../api/types";
import { type Loaded, useLoad } from "../../lib/hooks";
import type { Subject } from "./subject";

export interface PodContainer {
  /** "pod/container" */
  id: string;
  namespace: string;
  pod: string;
  status: ContainerStatus;
}

/** The containers of the subject's pods; a pod's init containers come after its regular ones. */
export function useContainers({ pods, version }: Subject): Loaded<PodContainer[]> {
  const load = async (signal: AbortSignal) =>
    (pods ? await listPods(pods, signal) : []).flatMap(({ metadata: { name: pod, namespace = "" }, status }) =>
      [...(status.containerStatuses ?? []), ...(status.initContainerStatuses ?? [])].map((each) => ({
        id: `${pod}/${each.name}`,
        namespace,
        pod,
        status: each,
      })),
    );
  return useLoad(pods ?? "", load, version);
}
