import { joiningGroups } from '@skep/contract';
import type { RunSize } from '@skep/experiments';
import type { Context } from '../../../basics/context.ts';
import type { RegionFlags } from '../../interface/flags.ts';
import { checkZones, priceRegion } from '../flags.ts';
import { costOf, type NodeGroup } from './cost.ts';
import { deploymentSize } from './deployment-size.ts';
import { priceTable } from './price-table.ts';

/** US dollars for a run's nodes, their traffic and their share of the deployment. Throws `CliError` without a price. */
export function priceOfRun(
  context: Context,
  { plan, contentBytes }: RunSize,
  timeMs: number,
  { jobs = 1, ...flags }: RegionFlags & { jobs?: number },
): number {
  const spec = plan.cluster;
  const joining = joiningGroups(plan);
  const region = priceRegion(context, flags);
  if (flags.region) checkZones(spec.placement, region);
  const size = deploymentSize(spec, {
    region,
    hours: timeMs / 3_600_000,
    contentBytes,
    joining,
    isRun: true,
  });
  // The deployment has already paid its one-time costs, such as the image build.
  const paid = costOf(priceTable, { ...size, hours: 0, contentBytes: 0 });
  const deployment =
    costOf(priceTable, { ...size, nodes: [], contentBytes: 0 }).perHour * (timeMs / 3_600_000);
  return costOf(priceTable, size).untilEnd - paid.untilEnd - deployment * (1 - 1 / jobs);
}

/** A `large` instance has two vCPUs, and so do all smaller ones of the burstable families. */
export function countVcpus(nodes: readonly NodeGroup[]): number {
  const counts = nodes.map(({ count, instanceType }) => {
    const [family = '', size = ''] = instanceType.split('.');
    return count * Math.max(family.startsWith('t') ? 2 : 1, 2 * (priceTable.sizes[size] ?? 0));
  });
  return counts.reduce((sum, count) => sum + count, 0);
}

/** The vCPUs of a run's nodes. */
export function vcpusOfRun({ plan }: RunSize): number {
  return countVcpus(deploymentSize(plan.cluster, { region: '', joining: joiningGroups(plan) }).nodes);
}
