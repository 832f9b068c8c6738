import { expect, it, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { redeployCommand } from './redeploy.ts';

vi.mock('../../operations/daemon/connect.ts', async (original) => ({
  ...(await original()),
  connectToCluster: async () => ({
    cluster: 'mq',
    api: { redeployNode: async () => ({ id: 'peer-3@2', slot: 'peer-3', fromGeneration: 1 }) },
  }),
}));
vi.mock('./selection.ts', async (original) => ({
  ...(await original()),
  selectNodes: async () => ({ slots: ['peer-3'] }),
}));

it('says that --force does not wait for the new machine', async () => {
  const line = vi.fn();
  const context = { host: {}, output: { line, result() {} } } as unknown as Context;
  const command = redeployCommand(async (_, action) => {
    await action(context);
  });
  await command.parseAsync(['peer-3', '--force'], { from: 'user' });
  expect(line.mock.calls).toEqual([[expect.stringMatching(/^Launching peer-3@2\. .*does not wait/)]]);
});
