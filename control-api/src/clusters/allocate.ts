import { currentDisks, type Disk, hasGroupWith, hasPrograms } from '@skep/contract';
import { isKept } from '../decisions/nodes/addresses.ts';
import { getsDisk } from '../decisions/nodes/disks.ts';
import { plannedSlot } from '../decisions/requests/cluster-creation.ts';
import type { ClusterState } from '../decisions/state/decision.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { AboutRow } from '../decisions/state/rows.ts';
import { LaunchError, type Launcher, type NewSlot, type SlotPlace, slotPorts } from '../ports/launcher.ts';
import type { Clusters } from './clusters.ts';
import type { Disks } from './disks.ts';

/** Finds addresses for new slots of a cluster. `disks` are all of the deployment. Rejects with ProblemError `no-free-address`. */
export async function allocate(
  { clusters, launcher }: { clusters: Clusters; launcher: Launcher },
  slots: readonly NewSlot[],
  { spec, shaping }: Pick<AboutRow, 'spec' | 'shaping'>,
  clusterUid: string,
  disks: readonly Disk[],
): Promise<readonly SlotPlace[]> {
  if (launcher.allocate === undefined) return slots.map(() => slotPorts);
  const addressesOf = (record: ClusterState) =>
    [...record.slots.values(), ...record.removedSlots.values()]
      .flatMap(({ addresses }) => addresses ?? [])
      .filter(isKept);
  const taken = clusters.all().flatMap(addressesOf);
  const own = clusters.all().find(({ uid }) => uid === clusterUid);
  const clusterHost = own && addressesOf(own)[0]?.listen.host;
  const diskHosts = disks.flatMap(({ address }) => address?.host ?? []);
  try {
    const ownHosts =
      spec.network !== undefined ||
      hasPrograms(spec) ||
      hasGroupWith(spec, 'client') ||
      hasGroupWith(spec, 'attack');
    const shapesInKernel = shaping === 'kernel';
    return await launcher.allocate(slots.length, taken, {
      clusterUid,
      clusterHost,
      diskHosts,
      ownHosts,
      shapesInKernel,
      slots,
    });
  } catch (error) {
    if (!(error instanceof LaunchError)) throw error;
    throw new ProblemError({ code: 'no-free-address', detail: error.message }, { cause: error });
  }
}

/** Finds the addresses for a slot that joins a running cluster, unless they are reserved for it. Rejects with ProblemError. */
export async function allocateSlot(
  components: { clusters: Clusters; launcher: Launcher; disks: Disks },
  state: ClusterState,
  { slot, group }: { slot: string; group: string },
): Promise<SlotPlace> {
  const { about } = state;
  const reserved = state.removedSlots.get(slot)?.addresses;
  if (reserved !== undefined) return reserved;
  const all = getsDisk(about, group) ? currentDisks(await components.disks.list()) : [];
  const disk = all.find((each) => each.cluster === about.name && each.slot === slot);
  const [place] = await allocate(components, [plannedSlot(state, group, disk)], about, about.uid, all);
  return place!;
}
