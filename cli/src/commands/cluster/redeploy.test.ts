import { expect, it, onTestFinished, vi } from 'vitest';
import type { Context } from '../../basics/context.ts';
import * as connect from '../../operations/daemon/connect.ts';
import { redeployCommand } from './redeploy.ts';
import * as selection from './selection.ts';

it('says that --force does not wait for the new machine', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const api = { redeployNode: async () => ({ id: 'peer-3@2', slot: 'peer-3', fromGeneration: 1 }) };
  vi.spyOn(connect, 'connectToCluster').mockResolvedValue({ cluster: 'mq', api } as never);
  vi.spyOn(selection, 'selectNodes').mockResolvedValue({ slots: ['peer-3'] } as never);
  const line = vi.fn();
  const context = { host: {}, output: { line, result() {} } } as unknown as Context;
  const command = redeployCommand(async (_, action) => {
    await action(context);
  });
  await command.parseAsync(['peer-3', '--force'], { from: 'user' });
  expect(line.mock.calls).toEqual([[expect.stringMatching(/^Launching peer-3@2\. .*does not wait/)]]);
});
