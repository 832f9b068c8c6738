// Shows the bug without Skep: the server confirms an edit while Redis is down, and never stores it. Exits with 1 if so.
// With the argument "control", Redis stays up.
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Database } from '@hocuspocus/extension-database';
import { Redis } from '@hocuspocus/extension-redis';
import { HocuspocusProvider } from '@hocuspocus/provider';
import { Server } from '@hocuspocus/server';

const REDIS_PORT = 26_380;
const hasOutage = process.argv[2] !== 'control';
const startRedis = () => spawn('redis-server', ['--bind', '127.0.0.1', '--port', REDIS_PORT, '--save', '']);
let redis = startRedis();
process.on('exit', () => redis.kill('SIGKILL'));
await sleep(1500);

const stored = new Map();
const database = new Database({
  fetch: async ({ documentName }) => stored.get(documentName) ?? null,
  store: async ({ documentName, state }) => stored.set(documentName, state),
});
const extension = new Redis({ host: '127.0.0.1', port: REDIS_PORT });
// Otherwise each attempt to reconnect would print a stack trace.
for (const client of [extension.pub, extension.sub]) client.on('error', () => {});
const server = new Server({ address: '127.0.0.1', port: 0, quiet: true, extensions: [extension, database] });
await server.listen();

async function open() {
  const provider = new HocuspocusProvider({ url: `ws://127.0.0.1:${server.address.port}`, name: 'notes' });
  while (!provider.isSynced) await sleep(25);
  await sleep(1000);
  return provider;
}

const writer = await open();
if (hasOutage) redis.kill('SIGKILL');
await sleep(200);
writer.document.getText('text').insert(0, 'hello');
while (writer.hasUnsyncedChanges) await sleep(25);
writer.destroy();
console.log('The server has confirmed "hello". The next user comes in 33 s.');
await sleep(25_000);
if (hasOutage) redis = startRedis();
await sleep(8000);

const reader = await open();
const text = reader.document.getText('text').toString();
console.log('The database has the document:', stored.has('notes'));
console.log(`The next user sees "${text}".`);
process.exit(text === 'hello' ? 0 : 1);
