import type { UpdateView } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { expect, it, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { followUpdate, type UpdateTarget } from './update.ts';

it.each([
  ['running', 'To stop it, run `skep update cancel`.'],
  ['stopping', 'still finishes its open replacements. See `skep update status`.'],
])('says what a %s update does after Ctrl-C', async (state, advice) => {
  const note = vi.fn();
  const context = {
    host: createNodeHost(),
    env: { SKEP_STATE: '/nonexistent' },
    interrupts: { signal: AbortSignal.abort() },
    output: { note, progress: { write() {} } },
  } as unknown as Context;
  const lists = ['pending', 'starting', 'done', 'toAdd', 'toRemove', 'removed', 'killed', 'warnings'];
  const update = { id: 1, state, ...Object.fromEntries(lists.map((name) => [name, []])) } as UpdateView;
  await expect(followUpdate(context, {} as UpdateTarget, update, {})).rejects.toThrow('aborted');
  expect(note.mock.calls).toEqual([[expect.stringContaining(advice)]]);
});
