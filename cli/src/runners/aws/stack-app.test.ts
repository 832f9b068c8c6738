import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as cdk from './cdk.ts';
import * as verification from './region-verification.ts';
import { withStackApp } from './stack-app.ts';
import { idleStack } from './stack-lifecycle.ts';
import * as updates from './update-progress.ts';

/** The stack has these states, one for each question. The last one stays. */
function setUp(...statuses: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'skep-stack-'));
  onTestFinished(() => {
    vi.restoreAllMocks();
    rmSync(directory, { recursive: true });
  });
  const note = vi.fn();
  const context = {
    host: createNodeHost(),
    env: { SKEP_STATE: directory },
    interrupts: { signal: new AbortController().signal },
    output: { note, progress: { write() {} } },
  };
  const account = { stack: async () => ({ status: statuses.length > 1 ? statuses.shift() : statuses[0] }) };
  return {
    note,
    context: context as never,
    deployment: { stack: 'Skep', region: 'north', account } as never,
  };
}

it('waits for the deployment that an interrupted command has left running', async () => {
  const { context, deployment, note } = setUp('UPDATE_IN_PROGRESS', 'UPDATE_ROLLBACK_COMPLETE');
  expect(await idleStack(context, deployment)).toEqual({ status: 'UPDATE_ROLLBACK_COMPLETE' });
  expect(note.mock.calls).toEqual([[expect.stringContaining('UPDATE_IN_PROGRESS')]]);
});

it('fails if the stack has rolled back, even if the CDK reports a success', async () => {
  const { context, deployment } = setUp('UPDATE_ROLLBACK_COMPLETE');
  vi.spyOn(verification, 'watchVerification').mockReturnValue(() => undefined);
  vi.spyOn(updates, 'watchUpdate').mockResolvedValue();
  vi.spyOn(cdk, 'runCdk').mockImplementation(async ({ action }, { onEvent }) => {
    const failed = {
      path: 'Cluster',
      type: 'Custom',
      status: 'UPDATE_FAILED',
      reason: 'It crashes',
      done: 1,
    };
    if (action === 'deploy') onEvent({ kind: 'resource', ...failed });
    return { kind: 'done' };
  });
  const deploying = withStackApp(context, { deployment, account: '1' }, (app) => app.deploy({}));
  await expect(deploying).rejects.toThrow('It crashes. CloudFormation has rolled the stack back');
});
