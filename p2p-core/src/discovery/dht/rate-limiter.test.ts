import { describe, expect, it } from 'vitest';
import { RateLimiter } from './rate-limiter.ts';
import { seededRandom } from './testing/world.ts';

const limits = { queriesPerSecond: 10, hostFactor: 5, burstSeconds: 2, answerBytesPerSecond: 1_000 };
const make = (): RateLimiter => new RateLimiter({ random: seededRandom(4) }, limits);

function allowed(
  limiter: RateLimiter,
  nowMs: number,
  source: (index: number) => { host: string; port: number },
): number {
  let count = 0;
  for (let index = 0; index < 1_000; index++) if (limiter.allow(source(index), nowMs)) count++;
  return count;
}

describe('the rate limiter', () => {
  it('allows a burst, then the steady rate', () => {
    const limiter = make();
    const source = (): { host: string; port: number } => ({ host: '10.0.0.1', port: 1 });
    expect(allowed(limiter, 5_000, source)).toBe(20);
    expect(allowed(limiter, 5_000, source)).toBe(0);
    expect(allowed(limiter, 6_000, source)).toBe(10);
    expect(allowed(limiter, 60_000, source)).toBe(20);
  });

  it('limits the queries from one IP address across all ports', () => {
    const limiter = make();
    const count = allowed(limiter, 5_000, (index) => ({ host: '10.0.0.1', port: index + 1 }));
    // The burst allows 100 queries. A few are lost if a port hashes to the same cell as the IP address.
    expect(count).toBeGreaterThanOrEqual(90);
    expect(count).toBeLessThanOrEqual(100);
  });

  it('does not let a host with many ports use up the allowance of other hosts', () => {
    const limiter = make();
    for (let round = 0; round < 20; round++)
      allowed(limiter, 5_000, (index) => ({ host: '10.0.0.1', port: 1 + index + round * 1_000 }));
    let refused = 0;
    for (let index = 0; index < 100; index++)
      if (!limiter.allow({ host: `10.0.1.${index}`, port: 7 }, 5_000)) refused++;
    expect(refused).toBeLessThan(5);
  });

  it('limits the bytes sent to one IP address, except on loopback', () => {
    const limiter = make();
    const bytesTo = (host: string) => {
      let bytes = 0;
      for (let port = 1; port < 500; port++) {
        if (!limiter.allow({ host, port }, 5_000)) continue;
        if (limiter.allowAnswer({ host, port }, 500, 5_000)) bytes += 500;
      }
      return bytes;
    };
    expect(bytesTo('10.0.0.1')).toBe(8_000);
    expect(bytesTo('127.0.0.1')).toBeGreaterThan(40_000);
  });

  it('serves other sources during a flood, apart from hash collisions', () => {
    const limiter = make();
    const flooder = { host: '9.9.9.9', port: 9 };
    allowed(limiter, 5_000, () => flooder);
    let refused = 0;
    for (let index = 0; index < 100; index++)
      if (!limiter.allow({ host: `10.0.1.${index}`, port: 7 }, 5_000)) refused++;
    expect(refused).toBeLessThan(5);
  });
});
