/**
 * How much of its past a cluster keeps. The rows decide that for every runner: a machine or a version that they have forgotten loses
 * its logs, containers, pods, secrets, files and images. The disks of programs are never part of this.
 */
import { type Change, type ClusterState, remove, storedSpecs } from '../state/decision.ts';
import { declaredSpec } from '../state/groups.ts';
import { type Attempt, machineKey } from '../state/rows.ts';

/** The latest machines of each node, with the current one. */
const KEPT_MACHINES = 8;
/** Keeps a commit within its limit. */
const maxPruned = { machines: 2, versions: 20 };

/** Removes the rows of the machines that are too old once the slot has this generation. */
export function forgetMachines({ machines }: ClusterState, slot: string, generation: number): Change[] {
  const old = machines
    .entries()
    .filter(([, row]) => row.slot === slot && row.gone && row.generation <= generation - KEPT_MACHINES);
  return [...old.take(maxPruned.machines)].map(([key]) => remove('machines', key));
}

/** Removes the versions of the spec that no node runs, except the one before each of those, and the last proven one. */
export function forgetVersions(
  { slots, earlierSpecs }: ClusterState,
  provenVersion: number | undefined,
): Change[] {
  // The version before a slot's own tells whether a later spec is a rollback.
  const inUse = new Set(slots.values().flatMap(({ specVersion: own }) => [`${own}`, `${own - 1}`]));
  inUse.add(String(provenVersion));
  const unused = earlierSpecs.keys().filter((version) => !inUse.has(version));
  return [...unused.take(maxPruned.versions)].map((version) => remove('earlierSpecs', version));
}

/** Whether the remains of a launch must stay. A kept machine has those of its last two attempts, and of its last failed start. */
export function keepsRemains(state: ClusterState, { slot, generation, attempt }: Attempt): boolean {
  const row = state.machines.get(machineKey(slot, generation));
  if (row !== undefined) return attempt >= row.attempt - 1 || attempt === row.failedStarts?.attempt;
  // A store that has lost some commits does not know the latest machines.
  return generation > (state.slots.get(slot)?.generation ?? Infinity);
}

/** The ids of the packs of all kept versions. */
export function keptPacks(state: ClusterState): string[] {
  return storedSpecs(state).flatMap((spec) =>
    Object.values(declaredSpec(spec).packs ?? {}).map(({ id }) => id),
  );
}

/** The images that Skep has built for the kept versions. */
export function keptBuilds(state: ClusterState): string[] {
  return storedSpecs(state).flatMap((spec) =>
    Object.values(declaredSpec(spec).builds ?? {}).map(({ image }) => image),
  );
}
