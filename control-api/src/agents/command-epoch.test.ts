/** `commandEpoch` invalidates cached commands. If it misses a change, agents receive their commands late. */
import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { commandsFor, revisionOf } from '../decisions/agents/commands.ts';
import { decideReport } from '../decisions/agents/report.ts';
import { decideLease } from '../decisions/healing/lease.ts';
import { decideExit, decideLaunched, decideStopped } from '../decisions/healing/machine-life.ts';
import { decideRemoveNode, decideRingStep } from '../decisions/healing/ring-change.ts';
import { decideDelete } from '../decisions/requests/deletion.ts';
import { decideFaultsDue, decideInjectFault } from '../decisions/requests/faults.ts';
import { decideAddNode } from '../decisions/requests/nodes.ts';
import { decideRedeployNode } from '../decisions/requests/redeployments.ts';
import { decideAddTorrent, decideRemoveTorrent } from '../decisions/requests/torrents.ts';
import { currentMachine, type Decision, put } from '../decisions/state/decision.ts';
import { apply, networkContext, reportOf, serving, T0 } from '../testing/serving-cluster.ts';

const hash = (text: string) => createHash('sha256').update(text).digest('hex');
const infoHash = 'ab'.repeat(20);
const reports = () => ({ configurationVersion: 99, term: 5 });
const addresses = { listen: { host: '127.88.0.1', port: 100 }, ringPort: 101, healthPort: 102 };
const torrent = {
  infoHash,
  name: 'n',
  magnet: 'm',
  lengthBytes: 1,
  metainfo: 'bQ==',
  seeds: [],
  leeches: 'all' as const,
};
const report = reportOf('bootstrap-1', 1, 'serving');
const inputFor = (slot: string) => ({ slot, heard: false, drainMs: 0, reportedTerm: 0 });

it('advances on changes that affect commands, but not on routine commits', () => {
  const state = serving({ network: {} });
  const names = () =>
    new Map(
      [...state.machines.values()].map((machine) => [
        `${machine.slot}@${machine.generation}`,
        {
          machine,
          name: revisionOf(commandsFor(state, machine, networkContext, T0), hash),
        },
      ]),
    );
  const machineOf = (slot: string) => currentMachine(state, state.slots.get(slot)!);
  const steps: readonly (readonly [string, moves: boolean, () => Decision<unknown>])[] = [
    [
      'a lease is renewed',
      false,
      () =>
        decideLease(state, { action: 'renew', holder: machineOf('bootstrap-1') as never, term: 5 }, T0 + 9),
    ],
    [
      'a fault is injected',
      true,
      () =>
        decideInjectFault(
          state,
          {
            fault: { kind: 'clock', nodes: ['peer-1'], skewMs: 5, forMs: 9 },
            canPause: false,
            knowsControlApi: false,
            reportedTerm: 0,
          },
          T0,
        ),
    ],
    ['a fault expires', true, () => decideFaultsDue(state, 0, T0 + 9)],
    ['a bootstrap node stops', true, () => decideReport(state, { ...report, state: 'stopping' }, T0)],
    ['a torrent is added', true, () => decideAddTorrent(state, torrent)],
    ['a torrent is removed', true, () => decideRemoveTorrent(state, infoHash)],
    ['a machine dies', true, () => decideExit(state, machineOf('bootstrap-2'), 'exit code 1', 0, T0)],
    ['the dead machine is replaced', true, () => decideRedeployNode(state, inputFor('bootstrap-2'), T0)],
    [
      'the old machine is gone',
      true,
      () => decideStopped(state, [...state.effects.values()].find(({ kind }) => kind === 'stop')!, T0),
    ],
    [
      'the new machine is launched',
      false,
      () =>
        decideLaunched(
          state,
          [...state.effects.values()].find(({ kind }) => kind === 'launch')!,
          { name: 'm' },
          T0,
        ),
    ],
    ['a slot is added', true, () => decideAddNode(state, { group: 'bootstrap' }, addresses, T0)],
    ['the new slot is removed', true, () => decideRemoveNode(state, 'bootstrap-4', reports, 0, T0)],
    ['a voter is demoted', true, () => decideRemoveNode(state, 'bootstrap-3', reports, 0, T0)],
    ['the demoted member leaves the ring', true, () => decideRingStep(state, reports, 0, T0)],
    [
      'events are reported',
      false,
      () =>
        decideReport(
          state,
          {
            ...report,
            machine: { slot: 'peer-1', generation: 1 },
            events: [{ sequence: 1, lamport: 1, kind: 'elected', data: {} }],
          },
          T0,
        ),
    ],
    ['the cluster is deleted', true, () => decideDelete(state, T0)],
  ];
  for (const [what, moves, decide] of steps) {
    const [before, epoch] = [names(), state.commandEpoch];
    apply(state, decide());
    const changed = [...names()].filter(([key, { machine, name }]) => {
      const known = before.get(key);
      // The cache is keyed by row, so a machine whose own row changed needs no new epoch.
      return known !== undefined && known.machine === machine && known.name !== name;
    });
    if (changed.length > 0) expect(state.commandEpoch, what).toBeGreaterThan(epoch);
    expect(state.commandEpoch > epoch, what).toBe(moves);
  }
});

it('wakes the peers only a few times while programs start, and never misses a change of their commands', () => {
  const groups = {
    first: { count: 6, command: 'true' },
    second: { count: 6, command: 'true', after: ['first'] },
  };
  const steps = [{ state: 'joined' }, { name: 'm' }, { state: 'serving' }] as const;
  // Each of the 12 machines takes its three steps, in any order between the machines.
  const turns = Array.from({ length: 36 }, (_, at) => at % 12);
  fc.assert(
    fc.property(fc.shuffledSubarray(turns, { minLength: turns.length }), (order) => {
      const state = serving({ peers: 12, groups, powerCuts: true });
      const peers = () => [...state.machines.values()].filter(({ slot }) => !slot.startsWith('bootstrap'));
      for (const { name: _, ...machine } of peers())
        state.apply(put.machine({ ...machine, state: 'launching' }));
      const taken = Array<number>(12).fill(0);
      const epochs = new Set<number>();
      for (const at of order) {
        const ofOthers = () =>
          peers()
            .toSpliced(at, 1)
            .map((each) => JSON.stringify(commandsFor(state, each, networkContext, T0)));
        const [before, epoch] = [ofOthers(), state.peerEpoch];
        state.apply(put.machine({ ...peers()[at]!, ...steps[taken[at]!++] }));
        if (state.peerEpoch === epoch) expect(ofOthers()).toEqual(before);
        else epochs.add(state.peerEpoch);
      }
      expect(epochs.size).toBeLessThanOrEqual(6);
    }),
    { numRuns: 10 },
  );
});
