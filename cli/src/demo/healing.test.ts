import type { ClusterEvent } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { advanceHealing, beginHealing } from './healing.ts';

const kill = { slot: 'bootstrap-2', generation: 1, atMs: 1_000, term: 3 };

let sequence = 0;
function event(atMs: number, kind: string, rest: Partial<ClusterEvent> = {}): ClusterEvent {
  sequence += 1;
  return { sequence, cluster: 'demo', atMs, kind, lamport: sequence, data: {}, ...rest };
}

const replay = (events: readonly ClusterEvent[]) => events.reduce(advanceHealing, beginHealing(kill));

describe('advanceHealing', () => {
  it('records detection, election and redeployment', () => {
    const healing = replay([
      event(1_010, 'node-dead', { slot: 'bootstrap-2', generation: 1, data: { reason: 'SIGKILL' } }),
      event(1_020, 'member-dead', { slot: 'bootstrap-1', generation: 1, data: { member: 'bootstrap-2@1' } }),
      event(1_150, 'lease-granted', { slot: 'bootstrap-1', generation: 1, data: { term: 4 } }),
      event(1_160, 'redeployment-accepted', { slot: 'bootstrap-2', generation: 1 }),
      event(1_900, 'redeployment-complete', { slot: 'bootstrap-2', generation: 2 }),
    ]);
    expect(healing).toEqual({
      kill,
      detectedMs: 10,
      detectedBy: 'the control API',
      electedMs: 150,
      term: 4,
      leader: 'bootstrap-1@1',
      redeployedMs: 900,
      newGeneration: 2,
    });
  });

  it('records the first ring member that detects the failure', () => {
    const healing = replay([
      event(7_000, 'member-dead', { slot: 'bootstrap-3', generation: 1, data: { member: 'bootstrap-2@1' } }),
      event(7_500, 'member-dead', { slot: 'bootstrap-1', generation: 1, data: { member: 'bootstrap-2@1' } }),
    ]);
    expect(healing).toMatchObject({ detectedMs: 6_000, detectedBy: 'bootstrap-3' });
  });

  it('ignores other machines, old terms and unrelated events', () => {
    const before = beginHealing(kill);
    for (const stray of [
      event(1_010, 'node-dead', { slot: 'peer-2', generation: 1 }),
      event(1_010, 'node-dead', { slot: 'bootstrap-2', generation: 2 }),
      event(1_010, 'member-dead', { slot: 'bootstrap-2', generation: 1, data: { member: 'bootstrap-1@1' } }),
      event(1_010, 'lease-granted', { slot: 'bootstrap-2', generation: 1, data: { term: 3 } }),
      event(1_010, 'redeployment-complete', { slot: 'peer-2', generation: 2 }),
      event(1_010, 'redeployment-complete', { slot: 'bootstrap-2', generation: 1 }),
      event(1_010, 'node-serving', { slot: 'bootstrap-2', generation: 2 }),
    ]) {
      expect(advanceHealing(before, stray)).toBe(before);
    }
  });

  it('records the watchdog as the leader if it takes the lease', () => {
    const healing = replay([event(20_000, 'lease-granted', { data: { term: 4, holder: 'watchdog' } })]);
    expect(healing.leader).toBe('watchdog');
  });

  it('reports no negative time if the clock is set back', () => {
    expect(replay([event(900, 'node-dead', { slot: 'bootstrap-2', generation: 1 })]).detectedMs).toBe(0);
  });

  it('records why a redeployment was rejected', () => {
    const healing = replay([
      event(1_100, 'redeployment-refused', { slot: 'bootstrap-2', data: { code: 'budget-exhausted' } }),
    ]);
    expect(healing.refusal).toBe('budget-exhausted');
  });
});
