import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, serving, T0 } from '../../testing/serving-cluster.ts';
import { commandsFor } from '../agents/commands.ts';
import { decideAddNode } from '../requests/nodes.ts';
import { decideRedeployNode } from '../requests/redeployments.ts';
import { machineActor } from '../state/actor.ts';
import { currentMachine, type Decision } from '../state/decision.ts';
import { decideLease } from './lease.ts';
import { decideExit, decideLaunched, decideStopped } from './machine-life.ts';
import { decideRedeployment } from './redeployment.ts';
import { decideRemoveNode, decideRingStep, hasRingWork, type RingReports } from './ring-change.ts';
import { decideWatchdog } from './watchdog.ts';

const DRAIN_MS = 5_000;
const addressesOf = (ordinal: number) => ({
  listen: { host: `127.88.0.${ordinal}`, port: 100 },
  ringPort: 101,
  healthPort: 102,
});
const add = (state: ClusterRecord, ordinal = 9) =>
  decideAddNode(state, { group: 'bootstrap' }, addressesOf(ordinal), T0);
/** Every member except those in `silent` has reported this version. */
const all =
  (configurationVersion: number, ...silent: string[]): RingReports =>
  ({ slot }) =>
    silent.includes(slot) ? undefined : { configurationVersion, term: 5 };
const remove = (state: ClusterRecord, slot: string, reports = all(state.ring.version)) =>
  decideRemoveNode(state, slot, reports, DRAIN_MS, T0);
const step = (state: ClusterRecord, reports = all(state.ring.version)) =>
  decideRingStep(state, reports, DRAIN_MS, T0);
const serve = (state: ClusterRecord, slot: string) => {
  const machine = {
    ...currentMachine(state, state.slots.get(slot)!),
    state: 'serving' as const,
    tokenSha256: slot,
  };
  state.apply({ table: 'machines', id: `${slot}@${machine.generation}`, value: machine });
};
const execute = (state: ClusterRecord) => {
  for (const effect of [...state.effects.values()]) {
    apply(
      state,
      effect.kind === 'stop'
        ? decideStopped(state, effect, T0)
        : decideLaunched(state, effect, { name: 'm' }, T0),
    );
  }
};
const shapeOf = ({ ring }: ClusterRecord) =>
  ring.members.map(({ slot, voter }) => `${slot.slice('bootstrap-'.length)}${voter ? '' : '?'}`).join(' ');
const codeOf = <A>(decision: Decision<A>) => ('refusal' in decision ? decision.refusal.code : 'done');

describe('a bootstrap slot that is added', () => {
  it('starts as a learner and blocks other ring changes', () => {
    const state = serving();
    const decision = add(state);
    expect(decision.events).toMatchObject([
      { kind: 'node-added', slot: 'bootstrap-4' },
      { kind: 'ring-changed', data: { change: 'admitted', version: 2, members: 4, voters: 3 } },
    ]);
    expect(apply(state, decision)).toMatchObject({ slot: 'bootstrap-4', generation: 1 });
    expect(shapeOf(state)).toBe('1 2 3 4?');
    expect([...state.effects.values()]).toMatchObject([{ kind: 'launch', slot: 'bootstrap-4' }]);
    expect(codeOf(add(state, 10))).toBe('ring-changing');
    expect(codeOf(remove(state, 'bootstrap-1'))).toBe('ring-changing');
    expect(codeOf(decideAddNode(state, { group: 'others' }, addressesOf(10), T0))).toBe('done');
  });

  it.each([
    ['is promoted when it is serving and all members have the configuration', 'serving', all(2), 'promoted'],
    ['is promoted although one voter is silent', 'serving', all(2, 'bootstrap-1'), 'promoted'],
    ['stays a learner until it is serving', 'joined', all(2), undefined],
    ['stays a learner until it has reported the configuration', 'serving', all(2, 'bootstrap-4'), undefined],
    [
      'stays a learner while most voters are silent',
      'serving',
      all(2, 'bootstrap-1', 'bootstrap-2'),
      undefined,
    ],
    ['stays a learner while members report an older configuration', 'serving', all(1), undefined],
  ] as const)('%s', (_, at, reports, change) => {
    const state = serving();
    apply(state, add(state));
    serve(state, 'bootstrap-4');
    const machine = currentMachine(state, state.slots.get('bootstrap-4')!);
    state.apply({ table: 'machines', id: 'bootstrap-4@1', value: { ...machine, state: at } });
    const { events } = decideRingStep(state, reports, DRAIN_MS, T0);
    expect(events?.find((event) => event.kind === 'ring-changed')?.data.change).toBe(change);
  });

  it('makes all members vote only above the highest reported term', () => {
    const state = serving();
    apply(state, add(state));
    serve(state, 'bootstrap-4');
    apply(
      state,
      step(state, (member) => ({ ...all(2)(member)!, term: member.slot === 'bootstrap-2' ? 8 : 5 })),
    );
    expect(shapeOf(state)).toBe('1 2 3 4');
    expect(state.ring.members.map(({ admittedAtTerm }) => admittedAtTerm)).toEqual([8, 8, 8, 8]);
    expect(hasRingWork(state)).toBe(false);
  });

  it('gets an unused ordinal', () => {
    const state = serving();
    apply(state, add(state));
    apply(state, remove(state, 'bootstrap-4'));
    execute(state);
    apply(state, step(state));
    expect(state.slots.has('bootstrap-4')).toBe(false);
    expect(apply(state, add(state)).slot).toBe('bootstrap-5');
  });

  it('is rejected if the ring has its maximum size', () => {
    const state = serving();
    const [member] = state.ring.members;
    const members = Array.from({ length: 100 }, (_, index) => ({
      ...member!,
      slot: `bootstrap-${index + 1}` as const,
    }));
    state.apply({ table: 'ring', id: 'one', value: { version: 2, members } });
    expect(codeOf(add(state))).toBe('ring-size');
  });
});

describe('a bootstrap slot that is removed', () => {
  it('loses its vote, leaves the ring, stops, and is then deleted', () => {
    const state = serving();
    const leaving = () => state.machines.get('bootstrap-2@1')!;
    const commands = () => commandsFor(state, leaving(), { controlApiHosts: [], modelsNetwork: false }, T0);
    apply(state, remove(state, 'bootstrap-2'));
    expect(shapeOf(state)).toBe('1 2? 3');
    expect(apply(state, remove(state, 'bootstrap-2'))).toMatchObject({ leaving: true });
    expect(commands().map(({ kind }) => kind)).toContain('form-ring');
    // The voters have not reported the new configuration yet.
    expect(step(state, all(1))).toEqual({ answer: undefined });
    apply(state, step(state));
    expect(shapeOf(state)).toBe('1 3');
    expect(commands()).toEqual([{ kind: 'stop', reason: 'drained' }]);
    expect([...state.effects.values()]).toMatchObject([{ kind: 'stop', notBeforeMs: T0 + DRAIN_MS }]);
    expect(step(state)).toEqual({ answer: undefined });
    execute(state);
    const last = step(state);
    expect(last.events).toMatchObject([{ kind: 'node-removed', slot: 'bootstrap-2' }]);
    apply(state, last);
    expect(state.slots.has('bootstrap-2')).toBe(false);
    expect([...state.machines.keys()].filter((key) => key.startsWith('bootstrap-2'))).toEqual([]);
    expect(hasRingWork(state)).toBe(false);
  });

  it.each([
    [
      'must wait if one of the two remaining voters is silent',
      ['bootstrap-3'],
      'bootstrap-1',
      'ring-changing',
    ],
    ['may itself be silent', ['bootstrap-3'], 'bootstrap-3', 'done'],
    ['must wait if the ring has no majority', ['bootstrap-2', 'bootstrap-3'], 'bootstrap-3', 'ring-changing'],
  ] as const)('%s', (_, silent, slot, code) => {
    expect(codeOf(remove(serving(), slot, all(1, ...silent)))).toBe(code);
  });

  it('cannot be the last voter', () => {
    const state = serving({ bootstrap: 1 });
    expect(codeOf(remove(state, 'bootstrap-1'))).toBe('ring-size');
  });

  it('cannot acquire the lease, or renew it after leaving the ring', () => {
    const state = serving();
    const ask = (action: 'acquire' | 'renew', term: number) =>
      decideLease(state, { action, holder: { slot: 'bootstrap-1', generation: 1 }, term }, T0);
    apply(state, remove(state, 'bootstrap-1'));
    expect(ask('renew', 5)).toMatchObject({ answer: { granted: true } });
    expect(ask('acquire', 6)).toMatchObject({ answer: { granted: false } });
    apply(state, step(state));
    expect(codeOf(ask('renew', 5))).toBe('forbidden');
  });

  it('cannot be redeployed by the leader, an operator or the watchdog', () => {
    const state = serving();
    apply(state, remove(state, 'bootstrap-3'));
    const observed = { heard: false, drainMs: DRAIN_MS, reportedTerm: 5 };
    const leader = {
      term: 5,
      by: machineActor({ slot: 'bootstrap-1', generation: 1 }),
      reason: 'dead',
      cause: 'evidence' as const,
    };
    const asked = { slot: 'bootstrap-3', generation: 1, ...leader, ...observed };
    expect(codeOf(decideRedeployment(state, asked, T0))).toBe('held');
    expect(codeOf(decideRedeployNode(state, { slot: 'bootstrap-3', ...observed }, T0))).toBe('held');
    const exited = { slot: 'bootstrap-3', generation: 1, attempt: 1 };
    expect(decideExit(state, exited, 'exit code 1', 0, T0)).toEqual({ answer: undefined });
    const leaderless = T0 + 60_000;
    expect(decideWatchdog(state, new Set(['bootstrap-3']), T0, leaderless)).toEqual({ answer: undefined });
  });
});

describe('a peer slot that is removed', () => {
  it('is stopped and deleted without a ring change', () => {
    const state = serving();
    apply(
      state,
      remove(state, 'peer-1', () => undefined),
    );
    expect(state.ring.version).toBe(1);
    execute(state);
    apply(state, step(state));
    expect(state.slots.has('peer-1')).toBe(false);
    expect(codeOf(remove(state, 'peer-1'))).toBe('node-not-found');
  });

  it('is stopped even if its launch was still pending', () => {
    const state = serving();
    apply(state, decideAddNode(state, { group: 'others' }, addressesOf(9), T0));
    apply(state, remove(state, 'peer-3'));
    expect([...state.effects.values()]).toMatchObject([{ kind: 'stop', slot: 'peer-3', notBeforeMs: T0 }]);
    expect(step(state)).toEqual({ answer: undefined });
    execute(state);
    apply(state, step(state));
    expect(state.slots.has('peer-3')).toBe(false);
  });
});
