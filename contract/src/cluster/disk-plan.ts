/** The part of a plan that says which new nodes get the disks of earlier ones. */

import * as z from 'zod';
import { countOf, shortList } from '../words.ts';
import type { ClusterSpec } from './cluster.ts';
import { currentDisks, describeDisk } from './disk-names.ts';
import { type Disk, describeCandidates } from './disks.ts';
import { resolveGroups } from './groups.ts';
import { movableImagesOf } from './image-pins.ts';
import { prefixOf } from './slot-names.ts';

export const Consent = z.enum(['allowEmptyMembers', 'allowOtherProject']);
export type Consent = z.infer<typeof Consent>;

export const Risk = z
  .object({ parameter: Consent.describe('The parameter that accepts the risk.'), text: z.string() })
  .meta({ id: 'Risk' });
export type Risk = z.infer<typeof Risk>;

export interface DiskSituation {
  readonly spec: ClusterSpec;
  /** The slots that the cluster does not have yet. */
  readonly add: readonly string[];
  /** Those of them that will join a group with `members`. */
  readonly joining?: readonly string[] | undefined;
  /** The slots whose unknown machines the scheduler takes back one at a time. */
  readonly inTurn?: readonly string[];
  readonly isNewCluster: boolean;
  /** All disks with the cluster's name. */
  readonly disks: readonly Disk[];
  /** The zones of the deployment, if it has zones and they are known. */
  readonly zones?: readonly string[] | undefined;
  /** The folder of the spec, on a local runner. */
  readonly project?: string | undefined;
  /** The same for the spec that a running cluster has now. */
  readonly runningProject?: string | undefined;
  /** The options that `skep disks` needs to reach this deployment, each after a space. */
  readonly placeOptions?: string;
  readonly nowMs: number;
}

export interface DiskPlan {
  readonly notes: string[];
  readonly risks: Risk[];
}

export function planDisks(situation: DiskSituation): DiskPlan | { readonly refusal: string } {
  const { spec, add, placeOptions = '', nowMs } = situation;
  const disks = currentDisks(situation.disks);
  const added = new Set(add);
  // A node that joins running members gets a new disk.
  const found = disks.filter(({ slot }) => added.has(slot) && !situation.joining?.includes(slot));
  const deletion = (which: readonly Disk[]) => {
    const isAll = which.length === situation.disks.length && situation.isNewCluster;
    const names = isAll ? '--all' : [...new Set(which.map(({ slot }) => slot))].join(' ');
    return `\`skep disks delete ${names} --cluster ${spec.name}${placeOptions}\``;
  };

  const unwanted = disks.filter(({ slot }) => spec.groups?.[prefixOf(slot)]?.disk === 'none');
  if (unwanted.length > 0)
    return {
      refusal: `${unwanted[0]!.slot} still has a disk, so its group cannot have \`disk: none\`. Use another name for the group, or run ${deletion(unwanted)} when the node has left.`,
    };
  for (const candidates of Map.groupBy(found, ({ slot }) => slot).values()) {
    const refusal =
      candidates.length > 1 ? describeCandidates(candidates) : refusalOf(candidates[0]!, situation, deletion);
    if (refusal !== undefined) return { refusal };
  }

  const notes = [];
  const unknown = disks.filter(({ state }) => state === 'unknown-machine');
  const paceOf = ({ slot }: Disk) => (situation.inTurn?.includes(slot) ? 'one at a time' : 'together');
  for (const [pace, own] of Map.groupBy(unknown, paceOf))
    notes.push(
      `These nodes run on machines that the store does not list: ${shortList(own.map(({ slot }) => slot))}. ` +
        `Skep stops those machines ${pace}, and starts the nodes of this spec on their disks.`,
    );
  const withData = found.filter(({ mayHaveData }) => mayHaveData);
  const foreign = otherProject(withData, situation);
  if (withData.length > 0) {
    const aged = withData.map(({ slot, createdAtMs }) => `${slot} (${describeAge(nowMs - createdAtMs)} old)`);
    const isRunning = withData.some(({ state }) => state === 'unknown-machine');
    // Any disk of a group with `members` may bring the old members back.
    const groupsOfMembers = new Set(
      found.map(({ slot }) => prefixOf(slot)).filter((group) => spec.groups?.[group]?.members),
    );
    const inTheWay = disks.filter(
      (disk) => found.includes(disk) || (disk.state === 'unused' && groupsOfMembers.has(prefixOf(disk.slot))),
    );
    const way = isRunning ? `\`skep down --cluster ${spec.name} --delete-disks\`` : deletion(inTheWay);
    // The data of another project is not the user's to give up.
    // In a running quorum, an empty disk is no way to start again.
    const hasAdvice = foreign.length === 0 && withData.every(({ slot }) => !situation.inTurn?.includes(slot));
    const advice = hasAdvice ? ` To start empty instead, run ${way} before you start them.` : '';
    notes.push(`These nodes get their earlier disks, with the data: ${shortList(aged)}.${advice}`);
    if (groupsOfMembers.size > 0)
      notes.push(
        'If the disks say that such a node has left its group, it joins with an empty disk instead.',
      );
    const groups = Object.entries(spec.groups ?? {}).filter(([name]) =>
      withData.some(({ slot }) => prefixOf(slot) === name),
    );
    for (const image of situation.isNewCluster ? movableImagesOf({ groups: Object.fromEntries(groups) }) : [])
      notes.push(
        `They get the image for which ${image} stands now. If that tag has moved, it is not the one that has written the data.`,
      );
  }
  return { notes, risks: [...emptyMembers(withData, situation), ...foreign] };
}

function refusalOf(
  disk: Disk,
  { spec, zones }: DiskSituation,
  deletion: (which: readonly Disk[]) => string,
): string | undefined {
  const { slot, state, machine, zone } = disk;
  if (state === 'in-use')
    return `The disk of ${describeDisk(disk)} is in use by ${machine}, which belongs to no cluster here. End that machine, or choose another name for the cluster.`;
  const ofGroup = resolveGroups(spec).get(prefixOf(slot))!.template.launch.zones;
  if (zone === undefined || [zones, ofGroup].every((allowed) => allowed?.includes(zone) ?? true))
    return undefined;
  const lacking = zones?.includes(zone) === false ? 'this deployment' : 'the placement of its group';
  return `The disk of ${describeDisk(disk)} is in ${zone}, but ${lacking} lacks that zone. Add the zone, or give up the data with ${deletion([disk])}.`;
}

function emptyMembers(withData: readonly Disk[], { spec, add, isNewCluster }: DiskSituation): Risk[] {
  const slots = new Set(withData.map(({ slot }) => slot));
  // With `members`, an empty node joins like a new one.
  const groups = new Set([...slots].map(prefixOf).filter((group) => !spec.groups?.[group]?.members));
  const empty = add.filter((slot) => groups.has(prefixOf(slot)) && !slots.has(slot));
  if (!isNewCluster || empty.length === 0) return [];
  const text = `These nodes start empty, although others of their group have data: ${shortList(empty)}. An empty member can make a quorum forget data.`;
  return [{ parameter: 'allowEmptyMembers', text }];
}

/** A running cluster belongs to the project of its latest spec, and so do all its disks. */
function otherProject(withData: readonly Disk[], { project, runningProject, disks }: DiskSituation): Risk[] {
  const isOther = (folder: string | undefined) => project && folder && folder !== project;
  const foreign = isOther(runningProject)
    ? disks.map((disk) => ({ ...disk, project: runningProject }))
    : withData.filter((disk) => isOther(disk.project));
  if (foreign.length === 0) return [];
  const text = `The disks of ${shortList(foreign.map(({ slot }) => slot))} come from another project, in ${foreign[0]!.project}. To leave them alone, give this cluster another name.`;
  return [{ parameter: 'allowOtherProject', text }];
}

const ageUnits = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** For example `3 days`. Rounds down. */
export function describeAge(ageMs: number): string {
  const [unit, unitMs] = ageUnits.find(([, eachMs]) => ageMs >= eachMs) ?? ['second', 1_000];
  return countOf(Math.max(0, Math.floor(ageMs / unitMs)), unit);
}
