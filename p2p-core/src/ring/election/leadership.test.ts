import { describe, expect, it } from 'vitest';
import { defaultTiming } from '../timing.ts';
import { Leadership } from './leadership.ts';

const granted = (term: number, durationMs = 3_000) => ({ granted: true, term, durationMs }) as const;

/** A node elected in term 5 at 0 ms. At 40 ms it receives a 3 s lease, which counts from 0 ms. */
function leading(): Leadership {
  const leadership = new Leadership(defaultTiming);
  expect(leadership.elected(0, 5)).toEqual([{ type: 'lease', method: 'acquire', term: 5, request: 1 }]);
  expect(leadership.mayAct(0)).toBe(false);
  expect(leadership.answered(40, 1, granted(5))).toEqual([{ type: 'granted', term: 5, durationMs: 3_000 }]);
  return leadership;
}

describe('the lease', () => {
  it('starts when the request is sent, and is used for 80% of its duration', () => {
    const leadership = leading();
    expect(leadership.mayAct(2_399)).toBe(true);
    expect(leadership.mayAct(2_400)).toBe(false);
    expect(leadership.remainingMs(2_400)).toBe(600);
  });

  it('is renewed after a third of its duration, and restarts when the renewal is sent', () => {
    const leadership = leading();
    expect(leadership.wake(999)).toEqual([]);
    expect(leadership.wake(1_000)).toEqual([{ type: 'lease', method: 'renew', term: 5, request: 2 }]);
    expect(leadership.wake(1_100)).toEqual([]);
    expect(leadership.answered(1_500, 2, granted(5))).toEqual([]);
    expect(leadership.mayAct(3_399)).toBe(true);
    expect(leadership.mayAct(3_400)).toBe(false);
  });

  it('is kept until it expires while the control API is unreachable', () => {
    const leadership = leading();
    leadership.wake(1_000);
    expect(leadership.answered(1_010, 2, undefined)).toEqual([]);
    expect(leadership.wake(1_260)).toMatchObject([{ method: 'renew', request: 3 }]);
    expect(leadership.answered(1_300, 3, undefined)).toEqual([]);
    expect(leadership.wake(2_400)).toMatchObject([{ type: 'lost', term: 5 }]);
    expect(leadership.wake(2_500)).toEqual([]);
    expect(leadership.remainingMs(2_500)).toBe(0);
  });

  it('is lost when a renewal is rejected', () => {
    const leadership = leading();
    leadership.wake(1_000);
    const refusal = { granted: false, term: 8 } as const;
    expect(leadership.answered(1_010, 2, refusal)).toEqual([{ type: 'refused', term: 5, currentTerm: 8 }]);
    expect(leadership.mayAct(1_011)).toBe(false);
  });

  it('is not used if the grant arrives too late', () => {
    const leadership = new Leadership(defaultTiming);
    leadership.elected(0, 5);
    expect(leadership.answered(2_500, 1, granted(5))).toMatchObject([{ type: 'lost', term: 5 }]);
    expect(leadership.mayAct(2_500)).toBe(false);
  });

  it('is recovered by a renewal if the response to the first request was lost', () => {
    const leadership = new Leadership(defaultTiming);
    leadership.elected(0, 5);
    leadership.answered(10, 1, undefined);
    expect(leadership.wake(260)).toMatchObject([{ method: 'acquire', request: 2 }]);
    expect(leadership.answered(270, 2, { granted: false, term: 5 })).toMatchObject([
      { method: 'renew', request: 3 },
    ]);
    expect(leadership.answered(280, 3, granted(5))).toMatchObject([{ type: 'granted' }]);
  });

  it('is not retried after a rejection in the same term if no response was lost', () => {
    const leadership = new Leadership(defaultTiming);
    leadership.elected(0, 5);
    expect(leadership.answered(10, 1, { granted: false, term: 5 })).toMatchObject([{ type: 'refused' }]);
  });

  it('is not accepted from a response for an earlier election', () => {
    const leadership = new Leadership(defaultTiming);
    leadership.elected(0, 5);
    leadership.elected(10, 6);
    expect(leadership.answered(20, 1, granted(5))).toEqual([]);
    expect(leadership.mayAct(20)).toBe(false);
  });

  it('is abandoned if it cannot be acquired in time', () => {
    const leadership = new Leadership(defaultTiming);
    leadership.elected(0, 5);
    leadership.answered(4_900, 1, undefined);
    expect(leadership.wake(5_000)).toMatchObject([{ type: 'lost' }]);
  });
});
