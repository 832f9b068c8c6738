/**
 * Names and labels of a cluster's Docker objects. A container's name depends only on its machine. Docker
 * rejects duplicate names, which guarantees at most one container per token.
 */
import { type Disk, type DiskAssignment, type DiskFilter, knownVersion, runsProgram } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { Compute } from '@skep/host';
import { type MachineRef, machineRef } from '../../ports/launcher.ts';

export const labels = {
  /** The version of the meaning of these labels. The first version has no such label. */
  format: 'skep.format',
  /** The control API that owns the object. Several control APIs can share one engine. */
  owner: 'skep.control-api',
  cluster: 'skep.cluster',
  clusterName: 'skep.cluster-name',
  slot: 'skep.slot',
  generation: 'skep.generation',
  attempt: 'skep.attempt',
  token: 'skep.token',
  /** Name of the volume that has the agent's own files. */
  disk: 'skep.disk',
  /** Name of the volume that is the disk of a program. */
  programDisk: 'skep.program-disk',
  /** Marks the disk of a program, with the uid of the cluster that has created it. A disk has no label `cluster`, because it outlives that. */
  createdBy: 'skep.created-by',
  /** Marks the disk of a rehearsal. */
  endsWithRun: 'skep.ends-with-run',
  /** See `Disk`. */
  assignment: 'skep.assignment',
  address: 'skep.address',
  project: 'skep.project',
  /** Marks a companion, with the name of the agent's container. */
  companionOf: 'skep.companion-of',
  /** Marks a tombstone: a container that never starts and blocks the launch of its token. */
  calledOff: 'skep.called-off',
} as const;

export type Labels = Readonly<Record<string, string>>;

/** Long enough to distinguish clusters, and short enough to read. */
const SHOWN_UID_LENGTH = 12;

export function networkName(clusterUid: string): string {
  return `skep-${clusterUid.slice(0, SHOWN_UID_LENGTH)}`;
}

/** `skep-0123456789ab-peer-1-2.1`: cluster, slot, generation, attempt. */
export function containerName({ clusterUid, slot, generation, attempt }: Omit<MachineRef, 'token'>): string {
  return `${networkName(clusterUid)}-${slot}-${generation}.${attempt}`;
}

/** The labels that say whose disk a volume or a claim is. */
export function diskLabels(
  owner: string,
  { cluster, slot, clusterUid }: Pick<DiskAssignment, 'cluster' | 'slot' | 'clusterUid'>,
): Labels {
  return {
    [labels.owner]: owner,
    [labels.clusterName]: cluster,
    [labels.slot]: slot,
    [labels.createdBy]: clusterUid,
  };
}

/** Reads `diskLabels`. Undefined for another kind of volume. Throws `UnreadableData`. */
export function diskNamesOf(
  from: Labels,
): Pick<Disk, 'deployment' | 'cluster' | 'slot' | 'createdBy'> | undefined {
  knownVersion(from[labels.format], 1, `The volume of ${from[labels.slot]}`);
  const createdBy = from[labels.createdBy];
  if (createdBy === undefined) return undefined;
  return {
    deployment: from[labels.owner]!,
    cluster: from[labels.clusterName]!,
    slot: from[labels.slot]!,
    createdBy,
  };
}

/** The labels that select these disks. The pods of their nodes have them too. */
export function diskSelector(owner: string, { cluster, slot }: DiskFilter): Labels {
  return defined({ [labels.owner]: owner, [labels.clusterName]: cluster, [labels.slot]: slot });
}

/** Long enough to distinguish containers. This is the name of a machine. */
export const shortId = (containerId: string): string => containerId.slice(0, 12);

/** A program sees the name of its node. */
export function hostName({ slot, generation }: MachineRef): string {
  return runsProgram(slot) ? slot : `${slot}-${generation}`;
}

export function machineLabels(owner: string, machine: MachineRef): Labels {
  return {
    [labels.owner]: owner,
    [labels.cluster]: machine.clusterUid,
    [labels.slot]: machine.slot,
    [labels.generation]: String(machine.generation),
    [labels.attempt]: String(machine.attempt),
    [labels.token]: machine.token,
  };
}

/**
 * Returns the machine that the labels identify, or undefined if they are missing or inconsistent. Throws
 * `UnreadableData`.
 */
export function machineOf(compute: Pick<Compute, 'hash'>, from: Labels): MachineRef | undefined {
  knownVersion(from[labels.format], 1, `The machine of ${from[labels.slot]}`);
  const clusterUid = from[labels.cluster];
  const slot = from[labels.slot];
  const generation = Number(from[labels.generation]);
  const attempt = Number(from[labels.attempt]);
  if (clusterUid === undefined || slot === undefined) return undefined;
  if (!Number.isSafeInteger(generation) || !Number.isSafeInteger(attempt)) return undefined;
  const machine = machineRef(compute, { clusterUid, slot, generation, attempt });
  return machine.token === from[labels.token] ? machine : undefined;
}
