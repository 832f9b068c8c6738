import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { isOwnPort } from './port-owner.ts';

const host = createNodeHost();
const NOBODY = 65_534;

/** Returns the port of a new listener that belongs to the user `uid`. */
async function listenAs(uid: number): Promise<number> {
  const script = `process.setuid(${uid});
    const server = require('node:net').createServer().listen(0, '127.0.0.1', () => console.log('' + server.address().port));`;
  const child = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill());
  return Number(String((await once(child.stdout, 'data'))[0]));
}

it("tells our own listener from another user's, and from a free port", {
  tags: ['needs-linux', 'needs-root'],
}, async () => {
  const ports = [await listenAs(0), await listenAs(NOBODY), 1];
  expect(await Promise.all(ports.map((port) => isOwnPort(host.files, port)))).toEqual([true, false, false]);
});
