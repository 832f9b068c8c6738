/** Converts a scenario's network conditions to simulator options. */
import { latencyBetweenMs, linkOf, type Member, type NetworkSpec, type WithRegions } from '@skep/contract';
import { ADMIN_ADDRESS } from '../cluster/control-plane.ts';
import type { FleetOptions } from '../cluster/index.ts';
import type { FabricOptions } from '../host/index.ts';

/** Lower limit for all latencies. It equals the simulator's loopback latency. */
const MIN_LATENCY_MS = 0.05;

/** `nodeAt` returns the node at an address, or undefined for an address outside the cluster. */
export function networkOptions(
  spec: NetworkSpec | undefined,
  cluster: WithRegions,
  nodeAt: (address: string) => Member | undefined,
): FabricOptions {
  if (spec === undefined) return { latencyMs: MIN_LATENCY_MS };
  const { latencyMs, jitterMs, lossRate } = spec;
  return {
    latencyMs:
      typeof latencyMs === 'number'
        ? Math.max(MIN_LATENCY_MS, latencyMs)
        : latencyByPair(spec, cluster, nodeAt),
    ...(jitterMs === undefined ? {} : { jitterMs }),
    // The run watches the cluster from outside the scenario's network, as it does on the other runners.
    ...(lossRate === undefined ? {} : { lossRate, losslessAddress: ADMIN_ADDRESS }),
  };
}

/** Caches the latency of each pair of addresses, because every packet needs it. */
function latencyByPair(
  spec: NetworkSpec,
  cluster: WithRegions,
  nodeAt: (address: string) => Member | undefined,
): (from: string, to: string) => number {
  const known = new Map<string, Map<string, number>>();
  return (from, to) => {
    const latencyMs = known.get(from)?.get(to);
    if (latencyMs !== undefined) return latencyMs;
    const [one, other] = [nodeAt(from), nodeAt(to)];
    // Do not cache this result: the address may join the cluster later.
    if (one === undefined || other === undefined) return MIN_LATENCY_MS;
    const ms = Math.max(MIN_LATENCY_MS, latencyBetweenMs(spec, cluster, one, other));
    const row = known.get(from) ?? new Map<string, number>();
    known.set(from, row.set(to, ms));
    return ms;
  };
}

export function linkOptions(spec: NetworkSpec | undefined): Pick<FleetOptions, 'linkOf'> {
  if (spec?.links === undefined) return {};
  return { linkOf: (node) => linkOf(spec, node) ?? {} };
}
