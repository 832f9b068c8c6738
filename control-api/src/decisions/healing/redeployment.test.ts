import { currentAgent } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { slotPorts } from '../../ports/launcher.ts';
import {
  apply,
  silentFollower as ask,
  networkContext,
  reportOf,
  serving,
  T0,
} from '../../testing/serving-cluster.ts';
import { commandsFor } from '../agents/commands.ts';
import { decideJoin } from '../agents/join.ts';
import { decideReport } from '../agents/report.ts';
import { describePlacement, placementCount, placementFor } from '../nodes/placement.ts';
import { decideDelete } from '../requests/deletion.ts';
import { decideCancelRedeployment, decideRedeployNode } from '../requests/redeployments.ts';
import { currentMachine, type Decision } from '../state/decision.ts';
import { targetGroups } from '../state/groups.ts';
import type { EffectRow } from '../state/rows.ts';
import { decideLease } from './lease.ts';
import { decideExit, decideGivenUp, decideLaunched, decideStopped } from './machine-life.ts';
import { decideRedeployment } from './redeployment.ts';
import { decideWatchdog } from './watchdog.ts';

describe('a request to replace a silent machine', () => {
  // The grace period is 6 s. A report delays the replacement only if it came more than 2 s after the silence
  // began (one report interval plus a 1 s margin). After 6 s of silence, that means less than 4 s ago.
  it.each([
    ['waits if the machine has just reported', { silentMs: 6_000, heardAgoMs: 0 }, true],
    [
      'waits if the machine reported well after the silence began',
      { silentMs: 6_000, heardAgoMs: 3_999 },
      true,
    ],
    ['is accepted if reports stopped when the silence began', { silentMs: 6_000, heardAgoMs: 4_000 }, false],
    ['waits until two grace periods have passed', { silentMs: 11_999, heardAgoMs: 0 }, true],
    ['is accepted after two grace periods despite reports', { silentMs: 12_000, heardAgoMs: 0 }, false],
    ['is accepted if the machine never reported', { silentMs: 6_000 }, false],
    [
      'waits indefinitely while the machine reports and other members reach it',
      { silentMs: 60_000, heardAgoMs: 0, isAliveToOthers: true },
      true,
    ],
    [
      'is accepted if other members reach the machine but it stopped reporting',
      { silentMs: 60_000, heardAgoMs: 60_000, isAliveToOthers: true },
      false,
    ],
    ['is accepted if the length of the silence is unknown', { heardAgoMs: 0 }, false],
    [
      'is accepted despite reports if there is evidence of death',
      { cause: 'evidence', silentMs: 6_000, heardAgoMs: 0 },
      false,
    ],
  ] as const)('%s', (_, observed, isDelayed) => {
    const decision = decideRedeployment(serving(), { ...ask, ...observed }, T0);
    expect('refusal' in decision ? decision.refusal.code : 'accepted').toBe(
      isDelayed ? 'still-reporting' : 'accepted',
    );
  });

  it.each([
    [5_999, 'still-reporting'],
    [6_000, 'accepted'],
  ])(
    'for a peer that reported %i ms ago is %s, however old the list of the leader is',
    (heardAgoMs, result) => {
      const decision = decideRedeployment(
        serving(),
        { ...ask, slot: 'peer-1', silentMs: 30_000, heardAgoMs },
        T0,
      );
      expect('refusal' in decision ? decision.refusal.code : 'accepted').toBe(result);
    },
  );

  it('is accepted with cause "evidence" if the launcher saw the exit', () => {
    const state = serving();
    const exited = { slot: 'bootstrap-3', generation: 1, attempt: 1 };
    apply(state, decideExit(state, exited, 'exit code 1', 0, T0));
    const decision = decideRedeployment(state, { ...ask, silentMs: 6_000, heardAgoMs: 0 }, T0);
    expect(decision).toMatchObject({ answer: { cause: 'evidence' } });
  });

  it('keeps the time of the first request only while retries continue', () => {
    const state = serving({ leaseMs: 600_000 });
    const holder = { slot: 'bootstrap-1', generation: 1 };
    apply(state, decideLease(state, { action: 'renew', holder, term: 5 }, T0));
    const heard = { ...ask, silentMs: 6_000, heardAgoMs: 0 };
    const requestAt = (atMs: number) => {
      const decision = decideRedeployment(state, heard, atMs);
      for (const change of decision.changes ?? []) state.apply(change);
    };
    requestAt(T0);
    requestAt(T0 + 30_000);
    expect(decideRedeployment(state, ask, T0 + 60_000)).toMatchObject({
      answer: { times: { askedMs: T0, acceptedMs: T0 + 60_000 } },
    });
    expect(decideRedeployment(state, ask, T0 + 60_001)).toMatchObject({
      answer: { times: { askedMs: T0 + 60_001 } },
    });
  });
});

describe('a redeployment', () => {
  const report = (state: 'joined' | 'serving') => reportOf('peer-1', 2, state);
  const join = (attempt = 1, runningMs = 0) => ({
    machine: { slot: 'peer-1' as const, generation: 2 },
    attempt,
    joinSecret: '',
    agent: currentAgent,
    tokenSha256: 'f'.repeat(64),
    runningMs,
  });
  const effectOf = (state: ClusterRecord, kind: EffectRow['kind']) =>
    [...state.effects.values()].find((effect) => effect.kind === kind)!;
  function begun(): ClusterRecord {
    const state = serving();
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1' }, T0 + 1));
    return state;
  }
  const row = (state: ClusterRecord) => state.redeployments.get('peer-1@2')!;

  it('passes through each state and records its time', () => {
    const state = begun();
    const seen: string[] = [row(state).state];
    const step = (decision: Decision<unknown>) => {
      apply(state, decision);
      seen.push(row(state).state);
    };
    step(decideStopped(state, effectOf(state, 'stop'), T0 + 2));
    step(decideLaunched(state, effectOf(state, 'launch'), { name: 'm' }, T0 + 3));
    step(decideJoin(state, join(1, 1.4), true, T0 + 5));
    step(decideReport(state, report('serving'), T0 + 6));
    expect(seen).toEqual(['stopping', 'launching', 'booting', 'joining', 'complete']);
    const at = (ms: number) => T0 + ms;
    expect(row(state).times).toEqual({
      askedMs: at(1),
      acceptedMs: at(1),
      goneMs: at(2),
      launchingMs: at(2),
      launchedMs: at(3),
      bootedMs: at(4),
      joinedMs: at(5),
      servingMs: at(6),
      completeMs: at(6),
    });
  });

  it('never dates the boot before the redeployment was accepted', () => {
    const state = begun();
    apply(state, decideJoin(state, join(1, 1e300), true, T0 + 5));
    expect(row(state).times.bootedMs).toBe(T0 + 1);
  });

  it('completes only when the new machine is serving and the old one is confirmed gone', () => {
    const state = begun();
    apply(state, decideJoin(state, join(), true, T0 + 3));
    const served = decideReport(state, report('serving'), T0 + 4);
    expect(served.events).toMatchObject([{ kind: 'node-serving' }]);
    apply(state, served);
    expect(row(state)).toMatchObject({ state: 'serving' });
    const gone = decideStopped(state, effectOf(state, 'stop'), T0 + 5);
    expect(gone.events).toMatchObject([{ kind: 'generation-gone' }, { kind: 'redeployment-complete' }]);
    apply(state, gone);
    expect(row(state)).toMatchObject({ state: 'complete', times: { servingMs: T0 + 4, completeMs: T0 + 5 } });
  });

  it('discards the milestones of a failed attempt', () => {
    const state = begun();
    apply(state, decideStopped(state, effectOf(state, 'stop'), T0 + 2));
    apply(state, decideLaunched(state, effectOf(state, 'launch'), { name: 'm' }, T0 + 3));
    const first = { slot: 'peer-1', generation: 2, attempt: 1 };
    apply(state, decideExit(state, first, 'exit code 1', 100, T0 + 4));
    expect(row(state)).toMatchObject({ state: 'launching', attempts: 2 });
    apply(state, decideStopped(state, effectOf(state, 'stop'), T0 + 5));
    expect(row(state).times).toEqual({
      askedMs: T0 + 1,
      acceptedMs: T0 + 1,
      goneMs: T0 + 2,
      launchingMs: T0 + 104,
    });
  });

  it('is cancelled when its cluster is deleted', () => {
    const state = begun();
    apply(state, decideDelete(state, T0 + 2));
    expect(row(state)).toMatchObject({ state: 'cancelled', times: { cancelledMs: T0 + 2 } });
  });

  it('is cancelled when its machine is replaced before serving', () => {
    const state = begun();
    apply(state, decideStopped(state, effectOf(state, 'stop'), T0 + 2));
    apply(state, decideJoin(state, join(), true, T0 + 3));
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1', generation: 2 }, T0 + 4));
    expect(row(state)).toMatchObject({ state: 'cancelled', times: { cancelledMs: T0 + 4 } });
  });

  describe('that is cancelled', () => {
    function cancelled(): ClusterRecord {
      const state = begun();
      apply(state, decideCancelRedeployment(state, 'peer-1@2', T0 + 2));
      return state;
    }

    it('drops the launch and stops both generations, oldest first', () => {
      const inOrder = [...cancelled().effects].sort(([one], [other]) => (one < other ? -1 : 1));
      expect(inOrder.map(([, { kind, generation }]) => [kind, generation])).toEqual([
        ['stop', 1],
        ['stop', 2],
      ]);
    });

    it('stays cancelled after a late exit, launch or join', () => {
      const state = cancelled();
      const machine = { slot: 'peer-1', generation: 2, attempt: 1 };
      expect(decideExit(state, machine, 'x', 0, T0 + 3)).toEqual({ answer: undefined });
      expect(decideGivenUp(state, machine, 'late', 0, T0 + 3)).toEqual({ answer: undefined });
      expect(decideJoin(state, join(), true, T0 + 3)).toMatchObject({ refusal: { code: 'generation-over' } });
      expect(
        decideLaunched(state, { ...machine, kind: 'launch', notBeforeMs: 0 }, { name: 'm' }, T0 + 3),
      ).not.toHaveProperty('changes');
      for (const stop of [...state.effects.values()]) apply(state, decideStopped(state, stop, T0 + 4));
      expect(decideJoin(state, join(), true, T0 + 5)).toMatchObject({ refusal: { code: 'generation-over' } });
      expect(row(state)).toMatchObject({ state: 'cancelled' });
      expect(currentMachine(state, state.slots.get('peer-1')!)).toMatchObject({
        state: 'stopped',
        gone: true,
      });
      expect(state.effects.size).toBe(0);
    });

    it('keeps the slot empty until an operator requests the next generation', () => {
      const state = cancelled();
      const again = decideRedeployment(state, { ...ask, slot: 'peer-1', generation: 2 }, T0 + 3);
      expect(again).toMatchObject({ refusal: { code: 'held' } });
      expect(again).not.toHaveProperty('events');
      const wanted = { slot: 'peer-1', heard: false, drainMs: 0, reportedTerm: 0 };
      apply(state, decideRedeployNode(state, wanted, T0 + 4));
      expect(state.slots.get('peer-1')).toMatchObject({ generation: 3 });
      expect(state.slots.get('peer-1')).not.toHaveProperty('held');
      expect(row(state)).toMatchObject({ state: 'cancelled' });
    });

    it('sends a stop command to a machine that had already joined', () => {
      const state = begun();
      apply(state, decideJoin(state, join(), true, T0 + 2));
      apply(state, decideCancelRedeployment(state, 'peer-1@2', T0 + 3));
      const machine = currentMachine(state, state.slots.get('peer-1')!);
      expect(commandsFor(state, machine, networkContext, T0)).toEqual([{ kind: 'stop', reason: 'drained' }]);
    });

    it('is not restarted by the watchdog', () => {
      const state = serving();
      const machine = { ...ask, slot: 'bootstrap-2' };
      apply(state, decideRedeployment(state, machine, T0));
      const joining = { ...join(), machine: { slot: 'bootstrap-2' as const, generation: 2 } };
      apply(state, decideJoin(state, joining, true, T0 + 1));
      apply(state, decideCancelRedeployment(state, 'bootstrap-2@2', T0 + 2));
      const silent = new Set(['bootstrap-1', 'bootstrap-2', 'bootstrap-3']);
      const { answer } = decideWatchdog(state, silent, T0, T0 + 3_600_000);
      expect(answer?.victims.map(({ slot }) => slot)).toEqual(['bootstrap-1', 'bootstrap-3']);
    });

    it('does not change when cancelled again', () => {
      const state = cancelled();
      const again = decideCancelRedeployment(state, 'peer-1@2', T0 + 9);
      expect(again).toEqual({ answer: row(state) });
    });
  });

  it('requested by an operator uses no budget and is idempotent during the launch', () => {
    const state = serving({ redeploymentsPerCluster: 1, redeploymentsPerSlot: 1 });
    const wanted = { slot: 'peer-1', heard: true, drainMs: 5_000, reportedTerm: 0 };
    const first = apply(state, decideRedeployNode(state, wanted, T0));
    expect(first).toMatchObject({ askedBy: { kind: 'operator' }, cause: 'operator', state: 'stopping' });
    expect(effectOf(state, 'stop').notBeforeMs).toBe(T0 + 5_000);
    expect(decideRedeployNode(state, wanted, T0 + 1)).toEqual({ answer: first, changes: [] });
    expect(decideRedeployment(state, ask, T0 + 1)).toHaveProperty('answer');
  });
});

describe('placement', () => {
  const placement = { instanceTypes: ['large', 'small'], zones: ['a', 'b', 'c'] };
  const peer = (number: number) => ({ slot: `peer-${number}`, role: 'peer', addresses: slotPorts }) as const;
  const templateIn = (fields: object, group = 'others') =>
    targetGroups(serving(fields).about).get(group)!.template;

  it('changes only the instance type of a peer that keeps its address', () => {
    const template = templateIn({ placement });
    const slot = { ...peer(1), addresses: { ...slotPorts, listen: { host: '10.0.0.4', port: 1 } } };
    const tried = [1, 2, 3].map((attempt) => describePlacement(placementFor(template, slot, attempt)!));
    expect(tried).toEqual(['large', 'small', 'large']);
  });

  it('gives a group its own types, in the zones of the cluster', () => {
    const groups = { big: { count: 1, instanceTypes: ['huge'] } };
    const [plain, big] = ['others', 'big'].map((group) => templateIn({ placement, groups }, group));
    expect(describePlacement(placementFor(plain!, peer(1), 1)!)).toBe('large in a');
    expect(describePlacement(placementFor(big!, peer(2), 1)!)).toBe('huge in b');
    expect(placementCount(big!, peer(2))).toBe(3);
  });

  it('tries all instance types in each zone, starting with the slot’s zone, then repeats', () => {
    const template = templateIn({ placement });
    const tried = Array.from({ length: 7 }, (_, index) =>
      describePlacement(placementFor(template, peer(3), index + 1)!),
    );
    expect(tried).toEqual([
      'large in c',
      'small in c',
      'large in a',
      'small in a',
      'large in b',
      'small in b',
      'large in c',
    ]);
    expect(placementCount(template, peer(3))).toBe(6);
  });

  it.each([
    [undefined, undefined, 1],
    [{}, undefined, 1],
    [{ zones: ['a'] }, { zone: 'a' }, 1],
    [{ instanceTypes: ['large', 'small'] }, { instanceType: 'large' }, 2],
  ])('handles the spec %j', (asked, first, count) => {
    const template = templateIn({ placement: asked });
    expect(placementFor(template, peer(1), 1)).toEqual(first);
    expect(placementCount(template, peer(1))).toBe(count);
  });

  it('applies to first launches, replacements and retries', () => {
    const state = serving({ placement, heal: ['peer'] });
    const of = (key: string) => state.machines.get(key)!.placement;
    expect([of('peer-1@1'), of('peer-2@1')].map((one) => one?.zone)).toEqual(['a', 'b']);
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-2' }, T0));
    expect(of('peer-2@2')).toEqual({ instanceType: 'large', zone: 'b' });
    const machine = state.machines.get('peer-2@2')!;
    apply(state, decideGivenUp(state, machine, 'no room', 0, T0));
    expect(of('peer-2@2')).toEqual({ instanceType: 'small', zone: 'b' });
  });
});

it('rejects a request from a replaced leader whose lease has not expired', () => {
  const state = serving();
  const own = decideRedeployment(state, { ...ask, slot: 'bootstrap-1' }, T0);
  for (const change of own.changes ?? []) state.apply(change);
  expect(decideRedeployment(state, ask, T0)).toMatchObject({ refusal: { code: 'generation-over' } });
});
