import { createHash } from 'node:crypto';
import { Fault } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import type { ClusterRecord } from '../../clusters/cluster-record.ts';
import { apply, serving, T0 } from '../../testing/serving-cluster.ts';
import { commandsFor, revisionOf } from '../agents/commands.ts';
import { decideExit, decideNextAttempt, decideStopped } from '../healing/machine-life.ts';
import { decideRedeployment } from '../healing/redeployment.ts';
import { currentMachine, MAX_CHANGES } from '../state/decision.ts';
import type { EffectRow } from '../state/rows.ts';
import { decideDelete, isEnded } from './deletion.ts';
import {
  decideCancelFault,
  decideDone,
  decideFaultsDue,
  decideInjectFault,
  nextFaultDueMs,
} from './faults.ts';

const shaped = { network: { latencyMs: 0 } };
const partition = { kind: 'partition', nodes: ['peer-1'], way: 'both', forMs: 1_000 };
const pause = { kind: 'pause', nodes: ['peer-1', 'peer-2'], forMs: 1_000 };

const decide = (state: ClusterRecord, fault: unknown, more: object = {}, now = T0) =>
  decideInjectFault(
    state,
    { fault: Fault.parse(fault), canPause: true, knowsControlApi: true, reportedTerm: 0, ...more },
    now,
  );
const inject = (state: ClusterRecord, fault: unknown, now = T0) =>
  apply(state, decide(state, fault, {}, now));
const effects = (state: ClusterRecord) => [...state.effects.keys()].sort();
const conditionsCommand = (state: ClusterRecord, slot: string, now: number) =>
  commandsFor(
    state,
    currentMachine(state, state.slots.get(slot)!),
    { controlApiHosts: ['10.9.9.9'], modelsNetwork: false },
    now,
  ).find(({ kind }) => kind === 'set-conditions');

describe('a fault is rejected', () => {
  it.each([
    ['if "nodes" has an unknown slot', { kind: 'crash', nodes: ['peer-9'] }, {}, {}, 'node-not-found'],
    ['if "from" has an unknown slot', { ...partition, from: ['peer-9'] }, shaped, {}, 'node-not-found'],
    [
      'if it would crash the control API',
      { kind: 'crash', nodes: ['control-api'] },
      shaped,
      {},
      'fault-not-possible',
    ],
    [
      'if it keeps a disk that the runner loses',
      { kind: 'restart', nodes: ['peer-1'], disk: 'keep' },
      {},
      { abilities: { losesDisks: true } },
      'fault-not-possible',
    ],
    ['if it is a pause and the launcher cannot pause', pause, {}, { canPause: false }, 'fault-not-possible'],
    [
      'if it names a control API whose address is unknown',
      { ...partition, nodes: ['control-api'] },
      shaped,
      { knowsControlApi: false },
      'fault-not-possible',
    ],
  ] as const)('%s', (_, fault, spec, more, code) => {
    const state = serving(spec);
    const before = effects(state);
    expect(decide(state, fault, more)).toMatchObject({ refusal: { code } });
    expect(decide(state, fault, more)).not.toHaveProperty('changes');
    expect(effects(state)).toEqual(before);
  });

  it('if it is a partition and the nodes share one IP address', () => {
    const state = serving();
    for (const { addresses } of state.slots.values()) Object.assign(addresses.listen, { host: '127.0.0.1' });
    expect(decide(state, partition)).toMatchObject({ refusal: { code: 'fault-not-possible' } });
    expect(decide(state, { kind: 'disk', nodes: ['peer-1'], forMs: 1, full: true })).toHaveProperty(
      'changes',
    );
  });

  it('if too many faults are active or the cluster is being deleted', () => {
    const state = serving(shaped);
    for (let count = 0; count < 1_000; count++) inject(state, partition);
    expect(decide(state, partition)).toMatchObject({ refusal: { code: 'fault-not-possible' } });
    apply(state, decideFaultsDue(state, 0, T0 + 1_000));
    inject(state, partition, T0 + 1_000);
    apply(state, decideDelete(state, T0));
    expect(decide(state, partition)).toMatchObject({ refusal: { code: 'cluster-deleting' } });
  });
});

describe('a crash', () => {
  it('finishes immediately and kills each running machine once', () => {
    const state = serving();
    apply(state, decideExit(state, { slot: 'peer-2', generation: 1, attempt: 1 }, 'exit code 1', 0, T0));
    const nodes = ['peer-1', 'peer-1', 'peer-2', 'bootstrap-2'];
    const row = apply(
      state,
      decide(state, { kind: 'crash', nodes, power: true }, { abilities: { simulates: true } }, T0),
    );
    expect(row).toMatchObject({ id: '1', state: 'over', injectedAtMs: T0, untilMs: T0 });
    expect([...state.effects.values()]).toEqual([
      { kind: 'kill', slot: 'peer-1', generation: 1, attempt: 1, notBeforeMs: T0, power: true },
      { kind: 'kill', slot: 'bootstrap-2', generation: 1, attempt: 1, notBeforeMs: T0, power: true },
    ] satisfies EffectRow[]);
    for (const effect of [...state.effects.values()]) {
      apply(state, decideDone(state, effect));
      expect(decideDone(state, effect)).toEqual({ answer: undefined, changes: [] });
    }
    expect(state.effects.size).toBe(0);
  });

  it('skips a machine that has not been launched yet', () => {
    const state = serving();
    const { tokenSha256: _, ...unjoined } = currentMachine(state, state.slots.get('peer-1')!);
    apply(state, decideNextAttempt(state, unjoined, 'late', 500, T0));
    const before = effects(state);
    inject(state, { kind: 'crash', nodes: ['peer-1'] });
    expect(effects(state)).toEqual(before);
  });
});

describe('a pause', () => {
  const key = (slot: string, kind: string) => `${slot}/0000001.0000001.${kind}`;
  const execute = (state: ClusterRecord) => {
    for (const effect of [...state.effects.values()]) apply(state, decideDone(state, effect));
  };

  it('expires exactly on time', () => {
    const state = serving();
    const { answer } = decide(state, pause) as { answer: object };
    expect(answer).toMatchObject({ state: 'active', untilMs: T0 + 1_000 });
    inject(state, pause);
    expect(effects(state)).toEqual([key('peer-1', 'pause'), key('peer-2', 'pause')]);
    execute(state);
    expect(nextFaultDueMs(state)).toBe(T0 + 1_000);
    expect(decideFaultsDue(state, 0, T0 + 999)).toEqual({ answer: undefined });
    apply(state, decideFaultsDue(state, 0, T0 + 1_000));
    expect(effects(state)).toEqual([key('peer-1', 'resume'), key('peer-2', 'resume')]);
    expect(state.faults.get('1')?.state).toBe('over');
    expect(nextFaultDueMs(state)).toBeUndefined();
    expect(decideFaultsDue(state, 0, T0 + 1_001)).toEqual({ answer: undefined });
  });

  it('resumes a machine only when all overlapping pauses have finished', () => {
    const state = serving();
    inject(state, pause);
    inject(state, { ...pause, nodes: ['peer-1'], forMs: 5_000 });
    execute(state);
    apply(state, decideFaultsDue(state, 0, T0 + 1_000));
    expect(effects(state)).toEqual([key('peer-2', 'resume')]);
    apply(state, decideCancelFault(state, '2', T0 + 2_000));
    expect(effects(state)).toEqual([key('peer-1', 'resume'), key('peer-2', 'resume')]);
  });

  it('replaces a pending pause effect with a resume, and vice versa', () => {
    const state = serving();
    inject(state, pause);
    apply(state, decideCancelFault(state, '1', T0 + 1));
    expect(effects(state)).toEqual([key('peer-1', 'resume'), key('peer-2', 'resume')]);
    inject(state, pause, T0 + 2);
    expect(effects(state)).toEqual([key('peer-1', 'pause'), key('peer-2', 'pause')]);
  });

  it('resumes neither a stopped machine nor its replacement', () => {
    const state = serving();
    inject(state, pause);
    execute(state);
    const { lease } = state;
    apply(
      state,
      decideRedeployment(
        state,
        {
          slot: 'peer-1',
          generation: 1,
          term: lease.term,
          by: lease.holder!,
          reason: 'silent',
          cause: 'silence',
          heard: false,
          drainMs: 0,
          reportedTerm: 0,
        },
        T0 + 1,
      ),
    );
    const stop = [...state.effects.values()].find(({ kind }) => kind === 'stop')!;
    apply(state, decideStopped(state, stop, T0 + 2));
    apply(state, decideFaultsDue(state, 0, T0 + 1_000));
    expect(effects(state)).toEqual(['peer-1/0000002.0000001.launch', key('peer-2', 'resume')]);
  });
});

describe('a restart', () => {
  it('replaces machines of any role immediately, and keeps or erases their disks', () => {
    const state = serving({ heal: [] });
    const version = state.ring.version;
    const nodes = ['bootstrap-1', 'bootstrap-2', 'peer-1'];
    inject(state, { kind: 'restart', nodes, disk: 'lose' });
    expect(effects(state)).toEqual(
      nodes.flatMap((slot) => [
        `${slot}/0000001.0000001.kill`,
        `${slot}/0000001.0000001.stop`,
        `${slot}/0000002.0000001.launch`,
      ]),
    );
    expect(state.machines.get('peer-1@2')).toMatchObject({ state: 'launching', emptyDisk: true });
    expect(state.ring.members.map(({ generation }) => generation)).toEqual([2, 2, 1]);
    expect(state.ring.version).toBe(version + 2);
    expect(state.redeployments.get('peer-1@2')).toMatchObject({
      askedBy: { kind: 'fault', id: '1' },
      reason: 'restarted',
    });
    inject(state, { kind: 'restart', nodes: ['peer-2'], disk: 'keep' });
    expect(state.machines.get('peer-2@2')).not.toHaveProperty('emptyDisk');
  });

  it('keeps emptyDisk across failed attempts and does not use the redeployment budget', () => {
    const state = serving({ redeploymentsPerCluster: 1 });
    inject(state, { kind: 'restart', nodes: ['peer-1'], disk: 'lose' });
    apply(state, decideNextAttempt(state, currentMachine(state, state.slots.get('peer-1')!), 'late', 0, T0));
    expect(currentMachine(state, state.slots.get('peer-1')!)).toMatchObject({ attempt: 2, emptyDisk: true });
    const { term, holder: by } = state.lease;
    const ask = {
      slot: 'peer-2',
      generation: 1,
      term,
      by: by!,
      reason: 'silent',
      cause: 'silence' as const,
      heard: false,
      drainMs: 0,
      reportedTerm: 0,
    };
    expect(decideRedeployment(state, ask, T0)).toHaveProperty('answer');
  });
});

describe('the set-conditions command', () => {
  it('lists the active faults with their current age, which does not change the revision', () => {
    const state = serving(shaped);
    const hash = (text: string) => createHash('sha256').update(text).digest('hex');
    expect(conditionsCommand(state, 'peer-1', T0)).toBeUndefined();
    inject(state, partition, T0);
    const first = conditionsCommand(state, 'peer-1', T0 + 10)!;
    const later = conditionsCommand(state, 'peer-1', T0 + 400)!;
    expect(first).toMatchObject({ base: {}, faults: [{ id: '1', forMs: 1_000, ageMs: 10 }] });
    expect(later).toMatchObject({ faults: [{ ageMs: 400 }] });
    expect(revisionOf([first], hash)).toBe(revisionOf([later], hash));
    expect(conditionsCommand(state, 'peer-2', T0)).toBeDefined();
    apply(state, decideFaultsDue(state, 0, T0 + 1_000));
    expect(conditionsCommand(state, 'peer-1', T0 + 1_000)).toBeUndefined();
  });

  it('also reaches a replacement machine, with the current age of the fault', () => {
    const state = serving(shaped);
    inject(state, partition);
    inject(state, { kind: 'restart', nodes: ['peer-1'], disk: 'keep' }, T0 + 300);
    expect(conditionsCommand(state, 'peer-1', T0 + 600)).toMatchObject({ faults: [{ ageMs: 600 }] });
  });
});

describe('a fault that needs several commits', () => {
  const peers = 150;
  const nodes = Array.from({ length: peers }, (_, index) => `peer-${index + 1}`);
  const ofKind = (state: ClusterRecord, kind: string) =>
    [...state.effects.values()].filter((effect) => effect.kind === kind);
  /** Applies `decideFaultsDue` until nothing is due. Returns the number of decisions. */
  const applyDue = (state: ClusterRecord, now: number) => {
    for (let count = 0; ; count++) {
      if ((nextFaultDueMs(state) ?? Number.POSITIVE_INFINITY) > now) return count;
      const decision = decideFaultsDue(state, 9, now);
      expect(decision.changes!.length).toBeLessThanOrEqual(MAX_CHANGES);
      apply(state, decision);
    }
  };

  it.each([
    [{ kind: 'crash' }, 'kill'],
    [{ kind: 'pause', forMs: 1_000 }, 'pause'],
    [{ kind: 'restart', disk: 'lose' }, 'launch'],
  ] as const)('affects each machine once: %j', (fault, kind) => {
    const state = serving({ peers });
    const first = decide(state, { ...fault, nodes });
    expect(first.changes!.length).toBeLessThanOrEqual(MAX_CHANGES);
    apply(state, first);
    expect(ofKind(state, kind).length).toBeLessThan(peers);
    expect(applyDue(state, T0)).toBeGreaterThan(1);
    expect(new Set(ofKind(state, kind).map(({ slot }) => slot))).toEqual(new Set(nodes));
    expect(ofKind(state, kind)).toHaveLength(peers);
    expect(state.faults.get('1')).not.toHaveProperty('left');
  });

  it('resumes all machines on expiry, including those with a pending pause', () => {
    const state = serving({ peers });
    inject(state, { kind: 'pause', nodes, forMs: 1_000 });
    inject(state, { kind: 'pause', nodes: nodes.slice(0, 80), forMs: 1_000 });
    applyDue(state, T0 + 1_000);
    expect(ofKind(state, 'pause')).toEqual([]);
    expect(new Set(ofKind(state, 'resume').map(({ slot }) => slot))).toEqual(new Set(nodes));
    expect([...state.faults.values()].map(({ state: at }) => at)).toEqual(['over', 'over']);
  });

  it('skips dead and replaced machines, and stops when the cluster is being deleted', () => {
    const state = serving({ peers });
    inject(state, { kind: 'crash', nodes });
    inject(state, { kind: 'restart', nodes: ['peer-140'], disk: 'keep' });
    apply(state, decideExit(state, { slot: 'peer-150', generation: 1, attempt: 1 }, 'exit code 1', 0, T0));
    const last = decideFaultsDue(state, 9, T0);
    apply(state, last);
    apply(state, decideDelete(state, T0));
    applyDue(state, T0);
    const killed = ofKind(state, 'kill').map(({ slot }) => slot);
    expect(killed).not.toContain('peer-150');
    expect(killed.filter((slot) => slot === 'peer-140')).toHaveLength(1);
    expect(killed.length).toBeLessThan(peers);
  });

  it('is rejected if its machines do not fit in one row', () => {
    const state = serving({ peers: 2_001, bootstrap: 1 });
    const all = Array.from({ length: 2_001 }, (_, index) => `peer-${index + 1}`);
    expect(decide(state, { kind: 'crash', nodes: all })).toMatchObject({
      refusal: { code: 'fault-not-possible' },
    });
  });
});

it('deletes a large cluster in batches that fit in a commit', () => {
  const state = serving({ peers: 150 });
  const sizes: number[] = [];
  for (;;) {
    const { changes = [] } = decideDelete(state, T0);
    if (changes.length === 0) break;
    sizes.push(changes.length);
    apply(state, { answer: undefined, changes });
    expect(isEnded(state)).toBe(false);
  }
  expect(Math.max(...sizes)).toBeLessThanOrEqual(MAX_CHANGES);
  expect(state.effects.size).toBe(153);
});

it('cancels a fault idempotently and prunes old faults', () => {
  const state = serving(shaped);
  inject(state, partition);
  expect(decideCancelFault(state, '7', T0)).toMatchObject({ refusal: { code: 'not-found' } });
  const cancelled = decideCancelFault(state, '1', T0 + 100);
  expect(cancelled).toMatchObject({ answer: { state: 'cancelled', untilMs: T0 + 100 } });
  apply(state, cancelled);
  expect(decideCancelFault(state, '1', T0 + 200)).toEqual({ answer: state.faults.get('1') });
  for (let count = 0; count < 300; count++) inject(state, { kind: 'crash', nodes: ['peer-1'] });
  expect(state.faults.size).toBeLessThanOrEqual(201);
  expect(state.faults.has('1')).toBe(false);
  expect(state.faults.has('301')).toBe(true);
});

it('deletes a cluster that has active faults', () => {
  const state = serving(shaped);
  inject(state, pause);
  inject(state, partition);
  apply(state, decideDelete(state, T0));
  for (const effect of [...state.effects.values()]) {
    apply(state, effect.kind === 'stop' ? decideStopped(state, effect, T0) : decideDone(state, effect));
  }
  expect(isEnded(state)).toBe(true);
});
