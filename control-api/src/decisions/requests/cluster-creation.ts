/** Builds the initial rows of clusters and slots. */

import {
  type ClusterSpec,
  countsByRole,
  type Disk,
  membersOf,
  Numbering,
  numberOf,
  type Ownership,
  prefixOf,
  programGroups,
  type RingConfiguration,
  type RunnerSettings,
  raisedFormat,
  roleOfGroup,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { NewSlot } from '../../ports/launcher.ts';
import { firstMachine } from '../healing/machine-life.ts';
import { keptRingAddress } from '../nodes/addresses.ts';
import { getsDisk } from '../nodes/disks.ts';
import { firstMemberships } from '../nodes/founding.ts';
import { type ClusterState, type Decided, put } from '../state/decision.ts';
import { targetGroups } from '../state/groups.ts';
import { isLeaving } from '../state/intent.ts';
import type { AboutRow, SlotPlace, SlotRow } from '../state/rows.ts';

/** What decides the rows of a new cluster. */
export type NewCluster = { readonly spec: ClusterSpec } & Pick<
  AboutRow,
  'project' | 'searchPaths' | 'imagePins'
> &
  Ownership &
  RunnerSettings;

/** The slots of a new cluster, in the order of address allocation. `disks` have the cluster's name. */
export function plannedSlots(
  cluster: Pick<AboutRow, 'spec' | 'owner' | 'run'>,
  disks: readonly Disk[] = [],
): NewSlot[] {
  const diskOf = new Map(disks.map((disk) => [disk.slot, disk]));
  return membersOf(cluster.spec).map(({ slot, group }): NewSlot => {
    const { role, template } = targetGroups(cluster).get(group)!;
    const { zones } = template.launch;
    if (getsDisk(cluster, group)) return { role, group, zones, groupHosts: [], disk: diskOf.get(slot) };
    return { role, group, zones: zones && [zones[(numberOf(slot) - 1) % zones.length]!] };
  });
}

/** A slot that joins a group of a running cluster. */
export function plannedSlot({ about, slots }: ClusterState, group: string, disk?: Disk): NewSlot {
  const role = roleOfGroup(about.spec, group);
  if (!getsDisk(about, group)) return { role, group };
  const groupHosts = [...slots.values()]
    .filter((row) => row.group === group && !isLeaving(row))
    .flatMap(({ addresses }) => addresses.listen.host ?? []);
  return { role, group, zones: targetGroups(about).get(group)!.template.launch.zones, groupHosts, disk };
}

/** Creates the slots, their first machines, the launch effects and the initial ring configuration. */
export function decideCreateCluster(
  cluster: NewCluster,
  uid: string,
  addresses: readonly SlotPlace[],
  now: number,
  disks: readonly Disk[] = [],
): Decided<undefined> {
  const { spec } = cluster;
  const withData = new Set(disks.filter(({ mayHaveData }) => mayHaveData).map(({ slot }) => slot));
  const groups = targetGroups(cluster);
  const numbering = new Numbering();
  let attackers = 0;
  const slots = membersOf(spec).map(({ slot, group }, at): SlotRow => {
    const { role, template } = groups.get(group)!;
    return {
      ...numbering.add(slot, group),
      role,
      ...(template.launch.attack && { attackerIndex: attackers++ }),
      addresses: addresses[at]!,
      generation: 1,
      specVersion: 1,
      batch: 0,
    };
  });
  const counts = countsByRole(spec);
  const programs = programGroups(spec).map(({ name, count }) => `${name}=${count}`);
  return {
    answer: undefined,
    changes: [
      put.about({
        ...defined({ ...cluster, format: raisedFormat(spec)?.format }),
        name: spec.name,
        uid,
        specVersion: 1,
        state: 'active',
        createdAtMs: now,
        lastNumbers: numbering.lastNumbers,
        lastBatch: 0,
      }),
      put.lease({ term: 0, untilMs: now }),
      put.ring(firstRing(slots)),
      ...slots.flatMap((slot) => firstMachine(cluster, slot, now)),
      ...slots
        .filter(({ group }) => getsDisk(cluster, group))
        .map(({ slot }) => put.disk({ slot, ...(withData.has(slot) && { usedSince: 0 }) })),
      ...firstMemberships(cluster, slots, new Set([...withData].map(prefixOf)), now),
    ],
    events: [
      {
        kind: 'cluster-created',
        data: {
          bootstrap: counts.bootstrap,
          ...(counts.index === 0 ? {} : { index: counts.index }),
          peers: counts.peer,
          ...(programs.length > 0 && { programs: programs.join(' ') }),
        },
      },
    ],
  };
}

function firstRing(slots: readonly SlotRow[]): RingConfiguration {
  const members = slots
    .filter(({ role }) => role === 'bootstrap')
    .map(({ slot, generation, addresses }) => ({
      slot,
      generation,
      ...keptRingAddress(addresses),
      voter: true,
      admittedAtTerm: 0,
    }));
  return { version: 1, members };
}
