import { expect, it, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import type { Runner } from '../../runners/interface/runner.ts';
import { withLink } from './link.ts';
import { Watch } from './watch.ts';

it.each([
  ['in a log', { isTerminal: false, simulates: false }],
  ['in the simulator', { isTerminal: true, simulates: true }],
])('prints no link %s', async (_, { isTerminal, simulates }) => {
  const note = vi.fn();
  const context = { output: { isTerminal, note } } as unknown as Context;
  const runner = { abilities: { simulates } } as Runner;
  expect(await withLink(context, runner, new Watch('run', 'apps'), async () => 7)).toBe(7);
  expect(note).not.toHaveBeenCalled();
});
