import { parseMachineId, type SelfTestCheck } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, serving, silentFollower, T0 } from '../../testing/serving-cluster.ts';
import { decideExit } from '../healing/machine-life.ts';
import { decideRedeployment } from '../healing/redeployment.ts';
import { decideDelete } from '../requests/deletion.ts';
import { currentMachine } from '../state/decision.ts';
import {
  decideRunTests,
  decideTestReported,
  decideTestsStep,
  isTesting,
  resultsOf,
  selfTestCommand,
} from './self-tests.ts';

const idOf = (run: number) => run.toString(16).padStart(16, '0');
const passed: SelfTestCheck = { name: 'disk', outcome: 'passed', detail: 'It works.', tookMs: 1 };
const failed: SelfTestCheck = { ...passed, outcome: 'failed', detail: 'The write failed.' };
const skipped: SelfTestCheck = { ...passed, outcome: 'skipped', detail: 'There is no disk.' };

const begin = (state: ClusterRecord, run = 1, now = T0) =>
  apply(state, decideRunTests(state, idOf(run), now));
const reportChecks = (state: ClusterRecord, slot: string, checks: SelfTestCheck[] = [passed], run = 1) =>
  apply(state, decideTestReported(state, { slot, generation: 1 }, { id: idOf(run), checks }));
const step = (state: ClusterRecord, now = T0) => apply(state, decideTestsStep(state, now));
const outcomes = (state: ClusterRecord, run = 1) =>
  Object.fromEntries(
    resultsOf(state, state.tests.get(idOf(run))!).map(({ slot, outcome }) => [slot, outcome]),
  );
const commandOf = (state: ClusterRecord, slot: string) =>
  selfTestCommand(state, currentMachine(state, state.slots.get(slot)!));

describe('a run', () => {
  it('includes the serving nodes and pairs each with the next', () => {
    const state = serving({ index: 1 });
    apply(state, decideExit(state, { slot: 'bootstrap-2', generation: 1, attempt: 1 }, 'exited', 0, T0));
    const { machines } = begin(state);
    expect(machines).toEqual(['bootstrap-1@1', 'bootstrap-3@1', 'index-1@1', 'peer-1@1', 'peer-2@1']);
    expect(commandOf(state, 'bootstrap-1')).toEqual({
      kind: 'self-test',
      id: idOf(1),
      partner: {
        machine: { slot: 'bootstrap-3', generation: 1 },
        address: state.slots.get('bootstrap-3')!.addresses.listen,
      },
    });
    const partners = machines.map(
      (name) => commandOf(state, parseMachineId(name)!.slot)?.partner?.machine.slot,
    );
    expect(partners).toEqual(['bootstrap-3', 'index-1', 'peer-1', 'peer-2', 'bootstrap-1']);
    expect(commandOf(state, 'bootstrap-2')).toBeUndefined();
  });

  it('does not pass while a node of a lasting cluster is down, and does not wait for it', () => {
    const state = serving({ bootstrap: 1, peers: 1 });
    apply(state, decideExit(state, { slot: 'peer-1', generation: 1, attempt: 1 }, 'exited', 0, T0));
    begin(state);
    reportChecks(state, 'bootstrap-1');
    step(state);
    expect(outcomes(state)).toEqual({ 'bootstrap-1': 'passed', 'peer-1': 'missing' });
  });

  it('assigns no partner to a single node', () => {
    const state = serving({ bootstrap: 1, peers: 0 });
    begin(state);
    expect(commandOf(state, 'bootstrap-1')).toEqual({ kind: 'self-test', id: idOf(1) });
  });

  it('is returned again while it is in progress', () => {
    const state = serving();
    begin(state);
    expect(begin(state, 2, T0 + 1).id).toBe(idOf(1));
    expect(state.tests.size).toBe(1);
  });

  it.each<[string, (state: ClusterRecord) => void, string]>([
    ['a cluster that is being deleted', (state) => apply(state, decideDelete(state, T0)), 'cluster-deleting'],
    [
      'a cluster without serving nodes',
      (state) => {
        for (const [id, machine] of state.machines)
          state.apply({ table: 'machines', id, value: { ...machine, state: 'joined' } });
      },
      'node-not-found',
    ],
  ])('is rejected for %s', (_what, make, code) => {
    const state = serving();
    make(state);
    expect(decideRunTests(state, idOf(1), T0)).toMatchObject({ refusal: { code } });
  });

  it('finishes and withdraws its command once all nodes have reported', () => {
    const state = serving({ bootstrap: 1, peers: 2 });
    begin(state);
    reportChecks(state, 'bootstrap-1', [passed, skipped]);
    reportChecks(state, 'peer-1', [passed, failed]);
    step(state);
    expect(outcomes(state)).toEqual({ 'bootstrap-1': 'passed', 'peer-1': 'failed' });
    expect(commandOf(state, 'peer-1')).toBeDefined();
    reportChecks(state, 'peer-2');
    const decision = decideTestsStep(state, T0 + 5_000);
    expect(decision.events).toMatchObject([
      { kind: 'tests-done', data: { passed: 2, failed: 1, missing: 0, tookMs: 5_000 } },
    ]);
    apply(state, decision);
    expect(state.tests.get(idOf(1))?.state).toBe('done');
    expect(commandOf(state, 'peer-1')).toBeUndefined();
    expect(isTesting(state)).toBe(false);
  });

  it('times out and marks nodes without a result as missing', () => {
    const state = serving({ bootstrap: 1, peers: 1 });
    begin(state);
    reportChecks(state, 'peer-1');
    step(state, T0 + 59_999);
    expect(state.tests.get(idOf(1))?.state).toBe('running');
    step(state, T0 + 60_000);
    expect(outcomes(state)).toEqual({ 'bootstrap-1': 'missing', 'peer-1': 'passed' });
    reportChecks(state, 'bootstrap-1');
    expect(outcomes(state)).toMatchObject({ 'bootstrap-1': 'missing' });
  });

  it('excludes generations created after its start', () => {
    const state = serving();
    begin(state);
    apply(state, decideRedeployment(state, silentFollower, T0));
    expect(commandOf(state, 'bootstrap-3')).toBeUndefined();
    const report = { id: idOf(1), checks: [passed] };
    expect(decideTestReported(state, { slot: 'bootstrap-3', generation: 2 }, report)).toEqual({
      answer: undefined,
    });
    step(state, T0 + 60_000);
    expect(outcomes(state)).toMatchObject({ 'bootstrap-3': 'missing' });
  });

  it('keeps the first result of each node and ignores other run ids', () => {
    const state = serving();
    begin(state);
    reportChecks(state, 'peer-1', [failed]);
    reportChecks(state, 'peer-1', [passed]);
    reportChecks(state, 'peer-2', [passed], 2);
    expect(outcomes(state)).toEqual({ 'peer-1': 'failed' });
  });
});

describe('finished runs', () => {
  it('are deleted in batches, except for the newest five', () => {
    const state = serving({ peers: 120 });
    for (let run = 1; run <= 7; run++) {
      begin(state, run, T0 + run);
      for (const name of state.tests.get(idOf(run))!.machines)
        reportChecks(state, parseMachineId(name)!.slot, [passed], run);
      step(state, T0 + run);
    }
    let steps = 0;
    for (; isTesting(state); steps++) {
      const decision = decideTestsStep(state, T0 + 10);
      expect(decision.changes?.length).toBeLessThanOrEqual(51);
      apply(state, decision);
    }
    expect(steps).toBe(6);
    expect([...state.tests.keys()]).toEqual([3, 4, 5, 6, 7].map(idOf));
    expect(state.testResults.size).toBe(5 * 123);
  });
});
