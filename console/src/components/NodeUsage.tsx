import { asApiError, request } from "../api/client";
import type { KubeNode } from "../api/types";
import { bytes, quantity } from "../lib/format";
import { useInterval, useKeyed, useLoad } from "../lib/hooks";
import { lazy } from "./States";

const Chart = lazy(() => import("./Chart").then((module) => module.Chart));

interface Usage {
  time: number[];
  cpu: number[];
  memory: number[];
}

const SAMPLE_SECONDS = 10;
const SAMPLES_OF_AN_HOUR = 360;

/** Reads the kubelet's last hour. Without the right nodes/proxy, or from another kubelet, it collects current values. */
function usageReader(node: string): (signal: AbortSignal) => Promise<Usage> {
  let collected: Usage | undefined;
  return async (signal) => {
    try {
      if (!collected) return await request<Usage>(`/api/v1/nodes/${node}/proxy/stats/history`, { signal });
    } catch (thrown) {
      if (asApiError(thrown).isTemporary) throw thrown;
    }
    const path = `/apis/metrics.k8s.io/v1beta1/nodes/${node}`;
    const { usage } = await request<{ usage: { cpu: string; memory: string } }>(path, { signal });
    const add = (old: number[] = [], value: number) => [...old, value].slice(-SAMPLES_OF_AN_HOUR);
    collected = {
      time: add(collected?.time, Date.now() / 1000),
      cpu: add(collected?.cpu, quantity(usage.cpu)),
      memory: add(collected?.memory, quantity(usage.memory)),
    };
    return collected;
  };
}

export function NodeUsage({ node }: { node: KubeNode }) {
  const { name } = node.metadata;
  const read = useKeyed(name, () => usageReader(name));
  const { data, error } = useLoad(name, read, useInterval(SAMPLE_SECONDS));
  const { cpu, memory } = node.status.capacity ?? {};
  if (error || !cpu || !memory)
    return <p class="usage muted">{error?.code === 403 ? "You may not read its usage." : "No usage is reported."}</p>;
  if (!data) return <p class="usage" />;
  return (
    <div class="usage">
      <Chart
        label="CPU"
        times={data.time}
        values={data.cpu}
        capacity={quantity(cpu)}
        format={(cores) => `${cores.toFixed(2)} of ${quantity(cpu)} cores`}
      />
      <Chart
        label="Memory"
        times={data.time}
        values={data.memory}
        capacity={quantity(memory)}
        format={(used) => `${bytes(used)} of ${bytes(quantity(memory))}`}
      />
    </div>
  );
}
