import { hasGroupWith, hasPrograms } from '@skep/contract';
import { isKept } from '../decisions/addresses.ts';
import { ProblemError } from '../decisions/problem-error.ts';
import type { AboutRow } from '../decisions/rows.ts';
import { LaunchError, type Launcher, type NewSlot, type SlotPlace, slotPorts } from '../ports/launcher.ts';
import type { Clusters } from './clusters.ts';

/** Finds addresses for new slots of a cluster. Rejects with ProblemError `no-free-address`. */
export async function allocate(
  { clusters, launcher }: { clusters: Clusters; launcher: Launcher },
  slots: readonly NewSlot[],
  { spec, shaping }: Pick<AboutRow, 'spec' | 'shaping'>,
  clusterUid: string,
): Promise<readonly SlotPlace[]> {
  if (launcher.allocate === undefined) return slots.map(() => slotPorts);
  const taken = clusters
    .all()
    .flatMap((record) => [...record.slots.values(), ...record.removedSlots.values()])
    .flatMap(({ addresses }) => addresses ?? [])
    .filter(isKept);
  try {
    const ownHosts =
      spec.network !== undefined ||
      hasPrograms(spec) ||
      hasGroupWith(spec, 'client') ||
      hasGroupWith(spec, 'attack');
    const shapesInKernel = shaping === 'kernel';
    return await launcher.allocate(slots.length, taken, { clusterUid, ownHosts, shapesInKernel, slots });
  } catch (error) {
    if (!(error instanceof LaunchError)) throw error;
    throw new ProblemError({ code: 'no-free-address', detail: error.message }, { cause: error });
  }
}
