import { combineConditions } from '@skep/contract/faults/combine-conditions';
import { expect, it } from 'vitest';
import { apply, serving, T0 } from '../../testing/serving-cluster.ts';
import { baseConditions, withinReach } from '../agents/conditions.ts';
import { decideRemoveNode } from '../healing/ring-change.ts';
import { decideAddNode } from '../requests/nodes.ts';
import { hostOf } from './addresses.ts';
import { neighboursOf } from './topology.ts';

function cluster() {
  const groups = { app: { count: 3, command: 'app' }, boot: { command: 'boot' } };
  const topology = { groups: ['app'], edges: [{ between: ['app-1', 'app-2'], latencyMs: 40 }] };
  const state = serving({ bootstrap: 1, peers: 0, groups, network: { latencyMs: 5, topology } });
  const context = { controlApiHosts: [], modelsNetwork: false };
  const pathOf = (slot: string, other: string) => {
    const { paths } = baseConditions(state.about.spec.network!, state, state.slots.get(slot)!, context);
    const host = hostOf(state, state.slots.get(other)!)!;
    const { cut, delayMs } = paths!.find((path) => path.with === 'any' || path.with.includes(host))!;
    return cut ? 'cut' : delayMs;
  };
  return { state, pathOf };
}

it.each([
  ['app-2', 40],
  ['app-3', 'cut'],
  ['boot-1', 5],
  ['bootstrap-1', 5],
])('gives the path between app-1 and %s the delay %s', (other, expected) => {
  const { pathOf } = cluster();
  expect([pathOf('app-1', other), pathOf(other, 'app-1')]).toEqual([expected, expected]);
});

it('lets a node that leaves say goodbye, but no longer lists it', () => {
  const { state, pathOf } = cluster();
  apply(
    state,
    decideRemoveNode(state, 'app-2', () => undefined, 5_000, T0),
  );
  expect(pathOf('app-1', 'app-2')).toBe(40);
  expect(neighboursOf(state, 'app-1')).toEqual([]);
});

it('accepts joins only outside a fixed graph', () => {
  const place = { listen: { host: '127.88.0.1', port: 100 }, ringPort: 101, healthPort: 102 };
  const join = (group: string) => decideAddNode(cluster().state, { group }, place, T0);
  expect(join('app')).toMatchObject({ refusal: { code: 'bad-request' } });
  expect(join('boot')).toMatchObject({ answer: { slot: 'boot-2' } });
});

it('leaves out of a fault only the hosts that the topology cuts off anyway', () => {
  const { state } = cluster();
  const context = { controlApiHosts: [], modelsNetwork: false };
  const baseOf = (slot: string) =>
    baseConditions(state.about.spec.network!, state, state.slots.get(slot)!, context);
  const [neighbour, distant] = ['app-2', 'app-3'].map((slot) => hostOf(state, state.slots.get(slot)!)!);
  const others = { with: 'any', cut: 'in' } as const;
  const fault = { paths: [{ with: [neighbour!, distant!] }, others] };
  const base = baseOf('app-1');
  const needed = withinReach(fault, base);
  expect(needed).toEqual({ paths: [{ with: [neighbour] }, others] });
  expect(combineConditions([base, needed])).toEqual(combineConditions([base, fault]));
  expect(withinReach(fault, baseOf('boot-1'))).toEqual(fault);
});
