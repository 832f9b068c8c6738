import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { apply, silentFollower as ask, networkContext, serving, T0 } from '../testing/serving-cluster.ts';
import { commandsFor, revisionOf } from './agents/commands.ts';
import { decideLease } from './healing/lease.ts';
import { decideExit, decideNextAttempt, decideStopped } from './healing/machine-life.ts';
import { decideRedeployment } from './healing/redeployment.ts';
import { decideWatchdog } from './healing/watchdog.ts';
import { decideDelete, isEnded } from './requests/deletion.ts';
import { decideRedeployNode } from './requests/redeployments.ts';
import { machineActor } from './state/actor.ts';
import { currentMachine, put } from './state/decision.ts';
import type { Attempt, EffectRow } from './state/rows.ts';

describe('decideLease', () => {
  it.each([
    ['acquire', 'bootstrap-2', 6, true],
    ['acquire', 'bootstrap-2', 5, false],
    ['acquire', 'bootstrap-2', 4, false],
    ['acquire', 'bootstrap-1', 5, true],
    ['renew', 'bootstrap-1', 5, true],
    ['renew', 'bootstrap-1', 6, false],
    ['renew', 'bootstrap-1', 4, false],
    ['renew', 'bootstrap-2', 5, false],
  ] as const)(
    '%s by %s in term %i, while bootstrap-1 holds the lease in term 5 (granted: %s)',
    (action, slot, term, granted) => {
      for (const laterMs of [0, 1_000_000]) {
        const decision = decideLease(
          serving(),
          { action, holder: { slot, generation: 1 }, term },
          T0 + laterMs,
        );
        expect(decision).toMatchObject({ answer: { granted } });
        if (!granted) expect(decision).not.toHaveProperty('changes');
      }
    },
  );

  it('rejects peers and machines of another generation', () => {
    const state = serving();
    const request = (slot: 'peer-1' | 'bootstrap-1', generation: number) =>
      decideLease(state, { action: 'acquire', holder: { slot, generation }, term: 9 }, T0);
    expect(request('peer-1', 1)).toMatchObject({ refusal: { code: 'forbidden' } });
    expect(request('bootstrap-1', 2)).toMatchObject({ refusal: { code: 'generation-over', current: 1 } });
  });
});

describe('decideRedeployment', () => {
  it.each([
    ['an old term from the lease holder', { term: 4 }, 'old-term', 5],
    ['a term not yet acquired', { term: 6 }, 'old-term', 5],
    [
      'a requester that does not hold the lease',
      { by: machineActor({ slot: 'bootstrap-2', generation: 1 }) },
      'old-term',
      5,
    ],
    ['an unknown slot', { slot: 'peer-9' }, 'node-not-found', undefined],
    ['a future generation', { generation: 2 }, 'wrong-generation', 1],
  ] as const)('rejects %s', (_, change, code, current) => {
    const decision = decideRedeployment(serving(), { ...ask, ...change }, T0);
    expect(decision).toMatchObject({ refusal: { code } });
    expect((decision as { refusal: { current?: number } }).refusal.current).toBe(current);
    expect(decision).not.toHaveProperty('changes');
  });

  it('rejects requests from the millisecond at which the lease expires', () => {
    const state = serving();
    expect(decideRedeployment(state, ask, T0 + 4_999)).toHaveProperty('answer');
    expect(decideRedeployment(state, ask, T0 + 5_000)).toMatchObject({ refusal: { code: 'old-term' } });
  });

  it('rejects roles that the spec does not heal', () => {
    const state = serving({ heal: ['bootstrap'] });
    expect(decideRedeployment(state, { ...ask, slot: 'peer-1' }, T0)).toMatchObject({
      refusal: { code: 'not-healed' },
    });
  });

  it('advances the generation, swaps the ring member, and queues the stop before the launch', () => {
    const state = serving();
    apply(state, decideRedeployment(state, ask, T0));
    expect(state.slots.get('bootstrap-3')?.generation).toBe(2);
    expect(state.ring.version).toBe(2);
    expect(
      state.ring.members.map(({ slot, generation, admittedAtTerm }) => [slot, generation, admittedAtTerm]),
    ).toEqual([
      ['bootstrap-1', 1, 0],
      ['bootstrap-2', 1, 0],
      ['bootstrap-3', 2, 5],
    ]);
    const inOrder = [...state.effects]
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([, effect]) => effect);
    expect(inOrder.map(({ kind, generation }) => [kind, generation])).toEqual([
      ['stop', 1],
      ['launch', 2],
    ]);
  });

  it.each([
    ['only above the highest reported term', 8, 8],
    ['only above the leader’s term if no term was reported', 0, 5],
  ])('lets the new generation vote %s', (_, reportedTerm, admittedAtTerm) => {
    const state = serving();
    apply(state, decideRedeployment(state, { ...ask, reportedTerm }, T0));
    expect(state.ring.members[2]).toMatchObject({ generation: 2, admittedAtTerm });
  });

  it('replaces a reporting peer without a ring change and lets it shut down', () => {
    const state = serving();
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1', heard: true }, T0));
    expect(state.ring.version).toBe(1);
    const stop = [...state.effects.values()].find(({ kind }) => kind === 'stop');
    expect(stop?.notBeforeMs).toBe(T0 + 5_000);
  });

  it('returns the existing redeployment for a repeated request, even from a later leader', () => {
    const state = serving();
    const first = apply(state, decideRedeployment(state, ask, T0));
    apply(
      state,
      decideLease(state, { action: 'acquire', holder: { slot: 'bootstrap-2', generation: 1 }, term: 7 }, T0),
    );
    const again = apply(
      state,
      decideRedeployment(
        state,
        { ...ask, term: 7, by: machineActor({ slot: 'bootstrap-2', generation: 1 }) },
        T0,
      ),
    );
    expect(again).toBe(first);
    // Generation 2 has not joined yet, so its redeployment is still in progress.
    const next = decideRedeployment(
      state,
      { ...ask, generation: 2, term: 7, by: machineActor({ slot: 'bootstrap-2', generation: 1 }) },
      T0,
    );
    expect(next).toEqual({ answer: first });
  });

  it('enforces the cluster budget over a sliding minute', () => {
    const state = serving({ redeploymentsPerCluster: 1, leaseMs: 600_000 });
    apply(
      state,
      decideLease(state, { action: 'renew', holder: { slot: 'bootstrap-1', generation: 1 }, term: 5 }, T0),
    );
    apply(state, decideRedeployment(state, ask, T0));
    const other = { ...ask, slot: 'bootstrap-2' };
    expect(decideRedeployment(state, other, T0 + 59_999)).toMatchObject({
      refusal: { code: 'budget-exhausted' },
    });
    expect(decideRedeployment(state, other, T0 + 60_000)).toHaveProperty('answer');
  });

  it("replaces a node for the first time after another one's repeated crashes have used up the budget", () => {
    const state = serving({ redeploymentsPerCluster: 2, peers: 3 });
    const askFor = (slot: string, generation = 1) =>
      decideRedeployment(state, { ...ask, slot, generation }, T0);
    apply(state, askFor('peer-1'));
    const machine = currentMachine(state, state.slots.get('peer-1')!);
    apply(state, { answer: undefined, changes: [put.machine({ ...machine, tokenSha256: 'joined' })] });
    apply(state, askFor('peer-1', 2));
    expect(askFor('peer-2')).toHaveProperty('answer');
    apply(state, askFor('peer-2'));
    expect(askFor('peer-3')).toMatchObject({ refusal: { code: 'budget-exhausted' } });
  });

  it('replaces a bootstrap node after crashing peers have used up their budget', () => {
    const state = serving({ redeploymentsPerCluster: 1 });
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1' }, T0));
    expect(decideRedeployment(state, ask, T0)).toHaveProperty('answer');
  });
});

describe('machine lifecycle', () => {
  const exited = { slot: 'peer-1', generation: 1, attempt: 1 };

  it('records a death only once', () => {
    const state = serving();
    expect(decideExit(state, exited, 'exit code 1', 0, T0).events).toMatchObject([{ kind: 'node-dead' }]);
    apply(state, decideExit(state, exited, 'exit code 1', 0, T0));
    expect(decideExit(state, exited, 'exit code 1', 0, T0)).toEqual({ answer: undefined });
  });

  it.each([
    ['another attempt', { attempt: 2 }],
    ['another generation', { generation: 2 }],
    ['another slot', { slot: 'peer-9' }],
  ])('ignores the exit of %s', (_, change) => {
    expect(decideExit(serving(), { ...exited, ...change }, 'x', 0, T0)).toEqual({ answer: undefined });
  });

  it('ignores the exit of a replaced machine and records its stop once', () => {
    const state = serving();
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1' }, T0));
    expect(decideExit(state, exited, 'x', 0, T0)).toEqual({ answer: undefined });
    const stop = [...state.effects.values()].find(({ kind }) => kind === 'stop')!;
    apply(state, decideStopped(state, stop, T0 + 9));
    expect(state.machines.get('peer-1@1')).toMatchObject({ gone: true });
    expect(state.redeployments.get('peer-1@2')).toMatchObject({
      state: 'launching',
      times: { acceptedMs: T0, goneMs: T0 + 9, launchingMs: T0 + 9 },
    });
    expect(decideStopped(state, stop, T0)).toEqual({ answer: undefined });
  });

  it('stops a failed attempt before launching the next', () => {
    const state = serving();
    const { tokenSha256: _, ...unjoined } = currentMachine(state, state.slots.get('peer-1')!);
    apply(state, decideNextAttempt(state, unjoined, 'late', 500, T0));
    const keys = [...state.effects.keys()].sort();
    expect(keys.map((key) => state.effects.get(key)!)).toEqual([
      { kind: 'stop', ...exited, notBeforeMs: T0 },
      { kind: 'launch', ...exited, attempt: 2, notBeforeMs: T0 + 500 },
    ] satisfies EffectRow[]);
  });

  it('finishes a cluster deletion only after all machines are gone', () => {
    const state = serving();
    apply(state, decideDelete(state, T0));
    expect(isEnded(state)).toBe(false);
    expect(decideDelete(state, T0)).toEqual({ answer: undefined });
    for (const effect of [...state.effects.values()]) {
      expect(isEnded(state)).toBe(false);
      expect(effect.kind).toBe('stop');
      apply(state, decideStopped(state, effect, T0));
    }
    expect(isEnded(state)).toBe(true);
  });

  it('cancels and stops a launch that another process added during deletion', () => {
    const state = serving();
    apply(state, decideDelete(state, T0));
    for (const effect of [...state.effects.values()]) apply(state, decideStopped(state, effect, T0));
    const late: Attempt = { slot: 'peer-1', generation: 2, attempt: 1 };
    const machine = { ...late, state: 'launching', sinceMs: T0, eventsTaken: 0, gone: false } as const;
    const launch = { kind: 'launch', ...late, notBeforeMs: T0 } as const;
    apply(state, { answer: undefined, changes: [put.machine(machine), put.effect(launch)] });
    expect(isEnded(state)).toBe(false);
    apply(state, decideDelete(state, T0 + 1));
    expect([...state.effects.values()]).toMatchObject([{ kind: 'stop', ...late }]);
    for (const effect of [...state.effects.values()]) apply(state, decideStopped(state, effect, T0 + 2));
    expect(isEnded(state)).toBe(true);
  });
});

describe('decideWatchdog', () => {
  const kill = (state: ClusterRecord, ...slots: string[]) => {
    for (const slot of slots)
      apply(state, decideExit(state, { slot, generation: 1, attempt: 1 }, 'exit code 1', 0, T0));
    return state;
  };
  const afterMs = 5_000 + 15_000;
  const order = (state: ClusterRecord, now: number, silent: string[] = [], since = T0) =>
    decideWatchdog(state, new Set(silent), since, now).answer;

  it('counts its timeout from lease expiry or from becoming reachable, whichever is later', () => {
    const state = kill(serving(), 'bootstrap-2');
    expect(order(state, T0 + afterMs - 1)).toBeUndefined();
    expect(order(state, T0 + afterMs)?.term).toBe(6);
    expect(order(state, T0 + afterMs, [], T0 + 10_000)).toBeUndefined();
  });

  it.each([
    ['acts if a majority including the holder is dead', ['bootstrap-1', 'bootstrap-2'], [], 0, true],
    ['waits while a live node holds the lease', ['bootstrap-2', 'bootstrap-3'], [], 4_999, false],
    ['acts if a majority is dead and the lease has expired', ['bootstrap-2', 'bootstrap-3'], [], 5_000, true],
    ['waits if the remaining voters can elect', ['bootstrap-1'], [], afterMs - 1, false],
    ['waits if one voter is dead and another only silent', ['bootstrap-1'], ['bootstrap-2'], 0, false],
    [
      'waits if one is dead and another silent, even after lease expiry',
      ['bootstrap-1'],
      ['bootstrap-2'],
      afterMs - 1,
      false,
    ],
    [
      'waits if all voters are only silent',
      [],
      ['bootstrap-1', 'bootstrap-2', 'bootstrap-3'],
      afterMs - 1,
      false,
    ],
  ] as const)('before its timeout, %s', (_, dead, silent, laterMs, acts) => {
    const state = kill(serving(), ...dead);
    const decided = order(state, T0 + laterMs, [...silent], T0 + laterMs);
    expect(decided?.victims.map(({ slot }) => slot)).toEqual(acts ? dead : undefined);
    if (acts) expect(decided?.term).toBe(6);
  });

  it('takes the lease of a replaced holder once that machine is confirmed gone', () => {
    const state = kill(serving(), 'bootstrap-2', 'bootstrap-3');
    apply(
      state,
      decideRedeployNode(state, { slot: 'bootstrap-1', heard: false, drainMs: 0, reportedTerm: 0 }, T0),
    );
    expect(order(state, T0)).toBeUndefined();
    const stop = [...state.effects.values()].find(({ kind }) => kind === 'stop')!;
    apply(state, decideStopped(state, stop, T0));
    expect(order(state, T0)?.victims.map(({ slot }) => slot)).toEqual(['bootstrap-2', 'bootstrap-3']);
  });

  it('acts when exactly half of the voters are dead', () => {
    const state = kill(serving({ bootstrap: 2 }), 'bootstrap-1');
    expect(order(state, T0)?.victims).toMatchObject([{ slot: 'bootstrap-1' }]);
  });

  it.each([
    ['all nodes are healthy', [], [], undefined],
    ['one is dead', ['bootstrap-2'], [], ['bootstrap-2']],
    ['one is silent', [], ['bootstrap-2'], undefined],
    ['one is dead, one silent', ['bootstrap-2'], ['bootstrap-3'], ['bootstrap-2', 'bootstrap-3']],
    ['a peer is dead', ['peer-1'], ['bootstrap-3'], ['peer-1']],
  ])('chooses the machines to replace when %s', (_, dead, silent, victims) => {
    const state = kill(serving(), ...dead);
    expect(order(state, T0 + afterMs, silent)?.victims.map(({ slot }) => slot)).toEqual(victims);
  });

  it.each([
    ['two timeouts have not yet passed', 2 * 15_000 - 1, T0, undefined],
    ['two timeouts have passed without a leader', 2 * 15_000, T0, ['bootstrap-2']],
    ['a node has led in the meantime', 2 * 15_000, T0 + 5_001, undefined],
  ])('handles a silent minority when %s (%i ms after lease expiry)', (_, ms, since, victims) => {
    const decided = order(serving(), T0 + 5_000 + ms, ['bootstrap-2'], since);
    expect(decided?.victims.map(({ slot }) => slot)).toEqual(victims);
  });

  it('keeps replacing silent members while it holds the lease', () => {
    const state = serving();
    const now = T0 + 5_000 + 30_000;
    apply(state, decideWatchdog(state, new Set(['bootstrap-2']), T0, now));
    expect(order(state, now + 250, ['bootstrap-3'])?.victims).toMatchObject([
      { slot: 'bootstrap-3', reason: 'silent, and the ring has not elected a leader' },
    ]);
    expect(order(state, now + 250, ['bootstrap-3'], now)).toBeUndefined();
  });

  it('renews its lease in the same term while healing', () => {
    const state = kill(serving(), 'bootstrap-1', 'bootstrap-2');
    const now = T0 + afterMs;
    apply(state, decideWatchdog(state, new Set(), T0, now));
    expect(state.lease).toMatchObject({ term: 6, holder: { kind: 'watchdog' } });
    apply(
      state,
      decideRedeployment(state, { ...ask, slot: 'bootstrap-1', term: 6, by: { kind: 'watchdog' } }, now),
    );
    expect(decideWatchdog(state, new Set(), T0, now + 1_000)).toMatchObject({
      answer: { term: 6 },
      events: [],
    });
  });
});

describe('commandsFor', () => {
  it('derives commands from the rows, with equal revisions for equal commands', () => {
    const hash = (text: string) =>
      [...text]
        .reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) % 2 ** 48, 7)
        .toString(16)
        .padStart(16, '0');
    const state = serving();
    const of = (slot: string) =>
      commandsFor(state, currentMachine(state, state.slots.get(slot)!), networkContext, T0);
    expect(revisionOf(of('peer-1'), hash)).toBe(revisionOf(of('peer-2'), hash));
    expect(revisionOf(of('bootstrap-1'), hash)).not.toBe(revisionOf(of('bootstrap-2'), hash));
    expect(of('bootstrap-1').map(({ kind }) => kind)).toEqual([
      'bootstrap-from',
      'form-ring',
      'apply-deaths',
    ]);
    expect(of('bootstrap-1')[1]).toMatchObject({ leaseMs: state.about.spec.leaseMs });
    const over = state.machines.get('peer-1@1')!;
    apply(state, decideRedeployment(state, { ...ask, slot: 'peer-1' }, T0));
    expect(commandsFor(state, over, networkContext, T0)).toEqual([{ kind: 'stop', reason: 'over' }]);
  });
});
