import { ClusterSpec, parseMachineId } from '@skep/contract';
import { expect, it } from 'vitest';
import { newCluster, serving } from '../../testing/serving-cluster.ts';
import { templateOf } from '../state/groups.ts';
import { decideCreateCluster, plannedSlots } from './cluster-creation.ts';

it('requests each address in the zone of its slot’s first launch', () => {
  const placement = { zones: ['a', 'b', 'c'] };
  const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 3, index: 6, peers: 0, placement });
  const zones = plannedSlots({ spec }).map((slot) => slot.zones![0]);
  expect(zones).toHaveLength(9);
  // The second byte of the address encodes the zone.
  const addresses = zones.map((zone, at) => ({
    listen: { host: `10.${'abc'.indexOf(zone!)}.0.${at}`, port: 1 },
    ringPort: 2,
    healthPort: 3,
  }));
  const decided = decideCreateCluster(newCluster(spec), 'u', addresses, 0);
  const rows = (table: string) =>
    ('changes' in decided ? (decided.changes ?? []) : []).filter((change) => change.table === table);
  const zoneOf = new Map(
    rows('slots').map(({ id, value }) => [
      id,
      (value as { addresses: (typeof addresses)[0] }).addresses.listen.host[3],
    ]),
  );
  const wanted = rows('machines').map(({ id, value }) => [
    parseMachineId(id)!.slot,
    String('abc'.indexOf((value as { placement: { zone: string } }).placement.zone)),
  ]);
  expect(wanted).toHaveLength(9);
  expect(wanted).toEqual(wanted.map(([slot]) => [slot, zoneOf.get(slot!)]));
});

it('requests no zones if the spec has none', () => {
  expect(plannedSlots({ spec: ClusterSpec.parse({ name: 'bees', bootstrap: 1, peers: 1 }) })).toEqual([
    { role: 'bootstrap', group: 'bootstrap' },
    { role: 'peer', group: 'others' },
  ]);
});

it('numbers the attackers of all groups, so that their addresses differ', () => {
  const groups = { a: { attack: 'collude', count: '20%' }, b: { attack: 'sybil', identities: 4 } };
  const state = serving({ peers: 10, groups });
  const slots = [7, 8, 9, 10].map((number) => state.slots.get(`peer-${number}`)!);
  expect(slots.map((slot) => [slot.attackerIndex, templateOf(state, slot).launch.attack])).toEqual([
    [undefined, undefined],
    [0, { behaviour: 'collude', identities: 1, subnets: 1 }],
    [1, { behaviour: 'sybil', identities: 4, subnets: 4 }],
    [2, { behaviour: 'collude', identities: 1, subnets: 1 }],
  ]);
});
