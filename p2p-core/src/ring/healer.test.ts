import { describe, expect, it } from 'vitest';
import { Healer } from './healer.ts';
import { defaultTiming } from './timing.ts';

const death = { slot: 'b', generation: 2, reason: 'exit 137', cause: 'evidence' as const };

function leadingHealer(): Healer {
  const healer = new Healer(defaultTiming, (slot) => slot === 'b');
  healer.lead(4);
  return healer;
}

describe('the healer', () => {
  it('requests redeployments only on the leader', () => {
    const healer = new Healer(defaultTiming, (slot) => slot === 'b');
    expect(healer.wake(0, [death])).toEqual([]);
    healer.lead(4);
    expect(healer.wake(0, [death])).toEqual([
      { type: 'redeploy', request: 1, redeployment: { ...death, term: 4 } },
    ]);
    healer.stop();
    expect(healer.wake(1, [death])).toEqual([]);
  });

  it('keeps one request per slot in flight and retries with exponential backoff', () => {
    const healer = leadingHealer();
    const pauses = [];
    let now = 0;
    for (let request = 1; request <= 8; request += 1) {
      const askedMs = now;
      while (healer.wake(now, [death]).length === 0) now += 1;
      pauses.push(now - askedMs);
      expect(healer.wake(now + 60_000, [death])).toEqual([]);
      expect(healer.answered(now, request, undefined)).toEqual(death);
    }
    expect(pauses).toEqual([0, 250, 500, 1_000, 2_000, 4_000, 5_000, 5_000]);
  });

  it('repeats an accepted request after redeployReminderMs', () => {
    const healer = leadingHealer();
    healer.wake(0, [death]);
    healer.answered(10, 1, { accepted: true });
    expect(healer.wake(15_009, [death])).toEqual([]);
    expect(healer.wake(15_010, [death]).length).toBe(1);
  });

  it('forgets a death that is no longer listed, and handles the next generation immediately', () => {
    const healer = leadingHealer();
    healer.wake(0, [death]);
    expect(healer.wake(1, [])).toEqual([]);
    expect(healer.answered(2, 1, { accepted: true })).toBe(undefined);
    expect(healer.wake(3, [{ ...death, generation: 3 }])).toMatchObject([
      { redeployment: { generation: 3 } },
    ]);
  });

  it('limits the number of requests in flight', () => {
    const healer = leadingHealer();
    const deaths = Array.from({ length: 100 }, (_, index) => ({ ...death, slot: `s${index}` }));
    const asked = healer.wake(0, deaths);
    expect(asked.length).toBe(16);
    for (const { request } of asked) healer.answered(1, request, { accepted: true });
    expect(healer.wake(5_000, deaths).length).toBe(16);
    healer.wake(5_001, []);
    expect(healer.wake(10_000, deaths).length).toBe(16);
  });

  it('paces its requests, gives every slot a turn, and lets ring members go first', () => {
    const healer = leadingHealer();
    const peers = Array.from({ length: 300 }, (_, index) => ({ ...death, slot: `s${index}` }));
    const asked: string[] = [];
    for (let now = 0; now <= 40_000; now = Math.max(now + 1, healer.nextDueMs())) {
      for (const { request, redeployment } of healer.wake(now, peers)) {
        asked.push(redeployment.slot);
        healer.answered(now, request, { accepted: false, code: 'budget-exhausted' });
      }
    }
    expect(asked).toHaveLength(24 + 40 * 8);
    expect(new Set(asked).size).toBe(300);
    expect(healer.wake(healer.nextDueMs(), [...peers, death])).toMatchObject([
      { redeployment: { slot: 'b' } },
    ]);
  });
});
