/**
 * Runs a whole cluster with a NAT, a move and rate limits in a kernel that has netem. `npm run bench -- netem` checks the
 * round trips of this cluster, and compares them with those of the fallback.
 */
import { expect, it } from 'vitest';
import { runWithSkep } from './guest.ts';

it('delays packets with netem, and delivers a whole burst', { timeout: 1_200_000 }, () => {
  const script = 'skep run load.yaml; cat runs/*/merged.log; grep \'"delay"\' runs/*/run.json';
  const output = runWithSkep(script, ['load.yaml', 'load.py']);
  expect(output).toContain('"netem"');
  expect(output).not.toContain('overflowed');
  expect(output).toContain('arrived=1000');
  // A slow computer can only make a packet later.
  expect(Number(/idleMs=([\d.]+)/.exec(output)?.[1])).toBeGreaterThanOrEqual(20);
});
