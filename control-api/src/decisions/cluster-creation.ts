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
import { type Change, type Decided, put } from './decision.ts';
import { placementFor } from './placement.ts';
import type { SlotPlace, SlotRow } from './rows.ts';

/** The slots of a new cluster, in the order of address allocation. */
export function plannedSlots(spec: ClusterSpec): NewSlot[] {
  const slotsOf = (role: Role, length: number) =>
    Array.from({ length }, (_, at) => ({ role, zone: placementFor(spec, { ordinal: at + 1 }, 1)?.zone }));
  return [
    ...slotsOf('bootstrap', spec.bootstrap),
    ...slotsOf('index', spec.index),
    ...slotsOf('peer', spec.peers),
  ];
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
