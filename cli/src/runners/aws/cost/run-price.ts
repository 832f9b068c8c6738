/** Predicts the cost of one run on each runner. docs/reference/study.md has the measurements behind it. */

import type { RunSize } from '@skep/experiments';
import type { RegionFlags } from '../flags.ts';
import type { Context } from '../../../basics/context.ts';
import { usageError } from '../../../basics/failure.ts';

export interface RunEstimate {
  /** Real time, including startup. */
  readonly timeMs: number;
  /** Peak memory on this computer. */
  readonly memoryBytes: number;
  /** Temporary files on this computer. */
  readonly scratchBytes: number;
}

const MiB = 2 ** 20;
const CONNECTIONS_PER_PEER = 50;
const simMs = { base: 1_500, perNodeSecond: 1.5, perMiB: 4.5, perConnection: 3.3 };
const localMs = { base: 3_000, perNode: 400 };
/** Time to boot and to terminate EC2 instances. This is an assumption, not a measurement. */
const AWS_OVERHEAD_MS = 240_000;
/** Time to start and to delete pods whose image is already on the Kubernetes nodes. */
const KUBERNETES_OVERHEAD_MS = 20_000;

export function estimateInSim({ nodes, peers, durationMs, transferBytes }: RunSize): RunEstimate {
  const connections = transferBytes === 0 ? 0 : peers * Math.min(peers, CONNECTIONS_PER_PEER);
  const timeMs =
    simMs.base +
    simMs.perNodeSecond * nodes * (durationMs / 1_000) +
    simMs.perMiB * (transferBytes / MiB) +
    simMs.perConnection * connections;
  return { timeMs: Math.round(timeMs), memoryBytes: (230 + 2.5 * nodes) * MiB, scratchBytes: 0 };
}

export function estimateLocally({ nodes, peers, durationMs, contentBytes }: RunSize): RunEstimate {
  return {
    timeMs: localMs.base + localMs.perNode * nodes + durationMs,
    memoryBytes: (200 + 80 * nodes) * MiB,
    scratchBytes: contentBytes * (peers + 1),
  };
}

export function estimateOnKubernetes(size: RunSize): RunEstimate {
  return { ...estimateOnAws(size), timeMs: KUBERNETES_OVERHEAD_MS + size.durationMs };
}

export function estimateOnAws({ durationMs }: RunSize): RunEstimate {
  return { timeMs: AWS_OVERHEAD_MS + durationMs, memoryBytes: 150 * MiB, scratchBytes: 0 };
}

/** US dollars for the deployment, the run's nodes and their traffic. Rejects with `CliError` without a price. */
export async function priceOnAws(
  context: Context,
  { plan, peers, contentBytes }: RunSize,
  timeMs: number,
  flags: RegionFlags,
): Promise<number> {
  const { costOf } = await import('./cost.ts');
  const { deploymentSize } = await import('./deployment-size.ts');
  const { priceRegion } = await import('../flags.ts');
  const { priceTable } = await import('./price-table.ts');
  const spec = { ...plan.cluster, name: plan.name, ephemeral: false, peers };
  const region = priceRegion(context, flags);
  const stray = flags.region && spec.placement?.zones?.find((zone) => !zone.startsWith(region));
  if (stray) throw usageError(`The zone ${stray} is not in ${region}. Change placement.zones or --region.`);
  const size = deploymentSize(spec, { region, hours: timeMs / 3_600_000, contentBytes });
  // The deployment has already paid its one-time costs, such as the image build.
  const paid = costOf(priceTable, { ...size, hours: 0, contentBytes: 0 });
  return costOf(priceTable, size).untilEnd - paid.untilEnd;
}
