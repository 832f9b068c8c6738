import { describe, expect, it } from 'vitest';
import { Suspicion } from './suspicion.ts';

const options = { sinceMs: 1_000, minMs: 6_000, maxMs: 8_400, wanted: 3 };

describe('a suspicion', () => {
  it('shortens its timeout logarithmically with confirmations, down to the grace period', () => {
    const suspicion = new Suspicion(options);
    const waits = ['a', 'b', 'c', 'd', 'e'].map((accuser) => {
      suspicion.confirm(accuser);
      return Math.round(suspicion.timeoutMs);
    });
    expect(waits).toEqual([8_400, 7_200, 6_498, 6_000, 6_000]);
  });

  it('counts each accuser once and stops when it has enough', () => {
    const suspicion = new Suspicion(options);
    expect(['a', 'a', 'b', 'c', 'd', 'e'].map((accuser) => suspicion.confirm(accuser))).toEqual([
      true,
      false,
      true,
      true,
      true,
      false,
    ]);
    expect(suspicion.confirmations).toBe(3);
    expect(suspicion.wantsMore).toBe(false);
  });

  it('uses the minimum timeout if no other member could confirm it', () => {
    expect(new Suspicion({ ...options, wanted: 0 }).timeoutMs).toBe(6_000);
    expect(new Suspicion({ ...options, wanted: -1 }).timeoutMs).toBe(6_000);
  });

  it('can move its start later but not earlier', () => {
    const suspicion = new Suspicion(options);
    suspicion.delayStart(500);
    expect(suspicion.sinceMs).toBe(1_000);
    suspicion.delayStart(1_500);
    expect(suspicion.sinceMs).toBe(1_500);
  });
});
