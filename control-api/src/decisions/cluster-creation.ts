/** Builds the initial rows of clusters and slots. */
import {
  type ClusterSpec,
  countTorrentPeers,
  numberOf,
  type Owner,
  prefixOf,
  programGroups,
  type RingConfiguration,
  type Role,
  slotName,
} from '@skep/contract';
import type { NewSlot } from '../ports/launcher.ts';
import { keptRingAddress } from './addresses.ts';
import { type Change, type ClusterState, type Decided, put } from './decision.ts';
import { getsDisk } from './disks.ts';
import { placementFor } from './placement.ts';
import type { SlotPlace, SlotRow } from './rows.ts';

/** The slots of a new cluster, in the order of address allocation. */
export function plannedSlots(spec: ClusterSpec, owner?: Owner): NewSlot[] {
  const zones = spec.placement?.zones;
  const slotsOf = (role: Role, length: number) =>
    Array.from({ length }, (_, at): NewSlot => {
      const slot = slotName(spec, role, at + 1);
      if (getsDisk({ spec, owner }, slot)) return { role, zones, group: { name: prefixOf(slot), hosts: [] } };
      return { role, zones: zones && [zones[at % zones.length]!] };
    });
  return [
    ...slotsOf('bootstrap', spec.bootstrap),
    ...slotsOf('index', spec.index),
    ...slotsOf('peer', spec.peers),
  ];
}

/** A slot that joins a running cluster. `name` may have any number, because only its group matters. */
export function plannedSlot({ about, slots }: ClusterState, role: Role, name: string): NewSlot {
  if (!getsDisk(about, name)) return { role };
  const hosts = [...slots.values()]
    .filter(({ slot, leaving }) => prefixOf(slot) === prefixOf(name) && !leaving)
    .flatMap(({ addresses }) => addresses.listen.host ?? []);
  return { role, zones: about.spec.placement?.zones, group: { name: prefixOf(name), hosts } };
}

/** Creates the slots, their first machines, the launch effects and the initial ring configuration. */
export function decideCreateCluster(
  spec: ClusterSpec,
  uid: string,
  addresses: readonly SlotPlace[],
  now: number,
  owner?: Owner,
): Decided<undefined> {
  const left = [...addresses];
  const slotsOf = (role: Role, count: number) =>
    left.splice(0, count).map((addresses, index): SlotRow => {
      const ordinal = index + 1;
      return {
        slot: slotName(spec, role, ordinal),
        role,
        ordinal,
        addresses,
        generation: 1,
        specVersion: 1,
        batch: 0,
      };
    });
  const slots = [
    ...slotsOf('bootstrap', spec.bootstrap),
    ...slotsOf('index', spec.index),
    ...slotsOf('peer', spec.peers),
  ];
  const programs = programGroups(spec).map(({ name, count }) => `${name}=${count}`);
  return {
    answer: undefined,
    changes: [
      put.about({
        name: spec.name,
        uid,
        spec,
        specVersion: 1,
        ...(owner && { owner }),
        state: 'active',
        createdAtMs: now,
        nextPeer: spec.peers + 1,
        lastNumbers: Object.fromEntries(slots.map(({ slot }) => [prefixOf(slot), numberOf(slot)])),
        lastBatch: 0,
      }),
      put.lease({ term: 0, untilMs: now }),
      put.ring(firstRing(slots)),
      ...slots.flatMap((slot) => firstMachine(spec, slot, now)),
      ...slots.filter(({ slot }) => getsDisk({ spec, owner }, slot)).map(({ slot }) => put.disk({ slot })),
    ],
    events: [
      {
        kind: 'cluster-created',
        data: {
          bootstrap: spec.bootstrap,
          ...(spec.index === 0 ? {} : { index: spec.index }),
          peers: countTorrentPeers(spec),
          ...(programs.length > 0 && { programs: programs.join(' ') }),
        },
      },
    ],
  };
}

/** The rows of a new slot: the slot itself, its first machine and the launch effect. */
export function firstMachine(spec: ClusterSpec, slot: SlotRow, now: number): Change[] {
  const machine = { slot: slot.slot, generation: slot.generation, attempt: 1 };
  const placement = placementFor(spec, slot, machine.attempt);
  return [
    put.slot(slot),
    put.machine({
      ...machine,
      state: 'launching',
      sinceMs: now,
      eventsTaken: 0,
      gone: false,
      ...(placement === undefined ? {} : { placement }),
    }),
    put.effect({ ...machine, kind: 'launch', notBeforeMs: now }),
  ];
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
