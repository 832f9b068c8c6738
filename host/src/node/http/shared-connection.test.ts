import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { callsTo, serveCalls } from './shared-connection.ts';

const { signal } = new AbortController();

/** The server never answers the call `wait`, and answers any other with its length. */
async function start() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-calls-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'socket');
  const serve = async () => {
    const server = await serveCalls(path, 1_000, async (text) =>
      text === 'wait' ? new Promise(() => undefined) : String(text.length),
    );
    onTestFinished(server.close);
    return server;
  };
  return { server: await serve(), serve, call: callsTo(path) };
}

it('answers a call although another is too long or is aborted', async () => {
  const { call } = await start();
  const caller = new AbortController();
  const aborted = call('wait', caller.signal);
  const [long, short] = await Promise.all([call('x'.repeat(500_000), signal), call('é ü', signal)]);
  expect([Number(long) <= 1_000, short]).toEqual([true, '3']);
  caller.abort(new Error('no longer needed'));
  await expect(aborted).rejects.toThrow('no longer needed');
  expect(await call('next', signal)).toBe('4');
});

it('rejects the open calls when the server ends, and reaches the next server', async () => {
  const { server, serve, call } = await start();
  const open = call('wait', signal);
  await call('ping', signal);
  await server.close();
  await expect(open).rejects.toMatchObject({ code: 'reset' });
  await expect(call('ping', signal)).rejects.toMatchObject({ code: 'refused' });
  await serve();
  expect(await call('ping', signal)).toBe('4');
});
