/**
 * The theoretical minimum time to distribute a file of F bytes to N leeches. It is the largest of:
 * - F / the seeders' total upload rate, because the seeders must send each byte once.
 * - F / the slowest leech's download rate.
 * - N·F / the total upload rate of all peers, because N copies must be sent.
 *
 * Source: Kumar and Ross, Peer-Assisted File Distribution: The Minimum Distribution Time, HotWeb 2006.
 */
import { declaredGroup, linkOf, type Member, type NetworkSpec, type ScenarioPlan } from '@skep/contract';

export interface SwarmRates {
  /** Total for all seeders. Infinity if unlimited. */
  readonly seedUpBytesPerSecond: number;
  readonly leeches: readonly { readonly upBytesPerSecond: number; readonly downBytesPerSecond: number }[];
}

/** Returns undefined if there are no leeches or no rate limits. */
export function minimumDistributionMs(lengthBytes: number, rates: SwarmRates): number | undefined {
  const { seedUpBytesPerSecond: seedUp, leeches } = rates;
  if (leeches.length === 0) return undefined;
  const slowestDown = Math.min(...leeches.map(({ downBytesPerSecond }) => downBytesPerSecond));
  const allUp = leeches.reduce((sum, { upBytesPerSecond }) => sum + upBytesPerSecond, seedUp);
  const seconds = Math.max(
    lengthBytes / seedUp,
    lengthBytes / slowestDown,
    (leeches.length * lengthBytes) / allUp,
  );
  return seconds > 0 ? seconds * 1_000 : undefined;
}

/** A slot's effective rates: the lower of its link rates and the cluster's per-node limits. */
export function slotRates(
  node: Pick<Member, 'slot' | 'group'>,
  {
    network,
    cluster,
  }: { readonly network?: NetworkSpec | undefined; readonly cluster: ScenarioPlan['cluster'] },
): { upBytesPerSecond: number; downBytesPerSecond: number } {
  const link = (network && linkOf(network, node)) ?? {};
  const { uploadBytesPerSecond = cluster.uploadBytesPerSecond } = declaredGroup(cluster, node.group) ?? {};
  return {
    upBytesPerSecond: Math.min(link.upBytesPerSecond ?? Infinity, uploadBytesPerSecond || Infinity),
    downBytesPerSecond: Math.min(
      link.downBytesPerSecond ?? Infinity,
      cluster.downloadBytesPerSecond || Infinity,
    ),
  };
}
