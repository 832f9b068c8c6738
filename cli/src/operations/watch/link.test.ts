import { expect, it, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import type { Runner } from '../../runners/interface/runner.ts';
import { withLink } from './link.ts';
import { Watch } from './watch.ts';

it.each([
  ['in a log', { isTTY: false, json: false, simulates: false }],
  ['with --json', { isTTY: true, json: true, simulates: false }],
  ['in the simulator', { isTTY: true, json: false, simulates: true }],
])('prints no link %s', async (_, { isTTY, json, simulates }) => {
  const note = vi.fn();
  const context = { output: { json, progress: { isTTY }, note } } as unknown as Context;
  const runner = { abilities: { simulates } } as Runner;
  expect(await withLink(context, runner, new Watch('run', 'apps'), async () => 7)).toBe(7);
  expect(note).not.toHaveBeenCalled();
});
