/** An open page and a bookmark need the same port after a restart. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

it.each([
  { name: 'control API', start: ['up', '--bootstrap', '1', '--peers', '0'], stop: ['down'] },
  {
    name: 'seedbox',
    start: ['ui', '--no-open', '--host', '127.0.0.1', '--no-dht', '--no-lsd'],
    stop: ['ui', '--stop'],
  },
])('the $name returns on its port, unless that is taken', { timeout: 180_000 }, async ({ start, stop }) => {
  const state = mkdtempSync(join(tmpdir(), 'skep-port-'));
  const other = createServer();
  onTestFinished(() => {
    other.close();
    rmSync(state, { recursive: true, force: true });
  });
  async function portOfOneStart(): Promise<number> {
    const { stdout } = await runCli(start, state, { HOME: state });
    await runCli(stop, state);
    return Number(/http:\/\/127\.0\.0\.1:(\d+)/.exec(stdout)![1]);
  }
  const port = await portOfOneStart();
  expect(await portOfOneStart()).toBe(port);
  await once(other.listen(port, '127.0.0.1'), 'listening');
  expect(await portOfOneStart()).not.toBe(port);
});
