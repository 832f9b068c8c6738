import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { AwsAccount } from './account.ts';

it('stops waiting for a function that does not answer, and does not call it again', {
  tags: ['slow'],
}, async () => {
  let calls = 0;
  const server = createServer(() => calls++).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
  });
  vi.stubEnv('AWS_ENDPOINT_URL', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  const account = new AwsAccount({ region: 'eu-central-1', signal: new AbortController().signal });

  const asked = account.invoke('run-tests', {}, { stack: 'Skep', answer: z.unknown(), timeoutMs: 1_000 });

  await expect(asked).rejects.toMatchObject({
    exitCode: 4,
    message: expect.stringContaining('The function run-tests has not answered within 1.00 s'),
  });
  expect(calls).toBeLessThanOrEqual(1);
});
