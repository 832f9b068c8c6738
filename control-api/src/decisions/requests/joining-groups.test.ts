/** Nodes that join a group of a running cluster. */

import { expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, serving, T0 } from '../../testing/serving-cluster.ts';
import { programCommands } from '../agents/programs.ts';
import { currentMachine, put } from '../state/decision.ts';
import { isBehindNat } from '../state/groups.ts';
import { decideAddNode } from './nodes.ts';

const programs = { store: { count: 3, command: 'v1' }, client: { command: 'client' } };

function decideJoin(state: ClusterRecord, group = 'others', startsWith?: string) {
  const listen = { host: `127.88.0.${state.slots.size}`, port: 100 };
  return decideAddNode(state, { group, startsWith }, { listen, ringPort: 101, healthPort: 102 }, T0);
}
const join = (state: ClusterRecord, group?: string, startsWith?: string) =>
  apply(state, decideJoin(state, group, startsWith));

it('adds nodes only to the named group', () => {
  const state = serving({ peers: 0, groups: programs });
  const slots = ['store', 'store', 'client'].map((group) => join(state, group).slot);
  expect(slots).toEqual(['store-4', 'store-5', 'client-2']);
});

it('names the groups if a cluster of programs is asked for an ordinary peer', () => {
  expect(decideJoin(serving({ peers: 0, groups: programs }))).toMatchObject({
    refusal: { code: 'bad-request', detail: expect.stringContaining('store, client') },
  });
});

it('remembers the group of a BitTorrent peer', () => {
  const state = serving({ peers: 2, groups: { ...programs, home: { nat: 'symmetric' } } });
  const slots = [undefined, 'store', 'home', undefined].map((group) => join(state, group).slot);
  expect(slots).toEqual(['peer-3', 'store-4', 'peer-4', 'peer-5']);
  expect(slots.filter((slot) => isBehindNat(state, slot))).toEqual(['peer-4']);
});

function advance(state: ClusterRecord, slot: string, to: 'joined' | 'serving'): void {
  state.apply(put.machine({ ...currentMachine(state, state.slots.get(slot)!), state: to, name: slot }));
}
const mayStart = (state: ClusterRecord, slot: string) =>
  programCommands(state, state.slots.get(slot)!).length > 0;

it('lets a node that joins wait for its own join, and for no other', () => {
  const state = serving({ peers: 0, groups: programs });
  join(state, 'store');
  join(state, 'store');
  join(state, 'store', 'store-5');
  join(state, 'store');
  advance(state, 'store-5', 'joined');
  expect(mayStart(state, 'store-5')).toBe(false);
  const { peerEpoch } = state;
  advance(state, 'store-6', 'joined');
  // store-4 and store-7 are still launching.
  expect([mayStart(state, 'store-5'), mayStart(state, 'store-6')]).toEqual([true, true]);
  expect(state.peerEpoch).toBeGreaterThan(peerEpoch);
});

it('lets a node with `after` wait for the earlier nodes of that group only', () => {
  const state = serving({
    peers: 0,
    groups: { ...programs, client: { command: 'client', after: ['store'] } },
  });
  for (const group of ['store', 'client', 'store']) join(state, group);
  advance(state, 'client-2', 'joined');
  advance(state, 'store-4', 'joined');
  expect(mayStart(state, 'client-2')).toBe(false);
  advance(state, 'store-4', 'serving');
  expect(mayStart(state, 'client-2')).toBe(true);
});
