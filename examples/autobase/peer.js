// One of three writers of an autobase, connected over plain TCP. On port 8000, POST /VALUE appends a value, and GET /
// prints all values.
import http from 'node:http';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import Autobase from 'autobase';
import Corestore from 'corestore';

const SILENCE_MS = 8_000;
const index = Number(process.env.SKEP_INDEX);
// The first node creates the autobase. The others join it at their first start.
const joins = index > 0 && process.env.SKEP_INCARNATION === '1';

/** Returns the key of the autobase. With a writer's key, the first node also adds that writer. */
async function askFirstNode(writerKey = '') {
  for (;;) {
    const response = await fetch(`http://base-1:8001/${writerKey}`).catch(() => undefined);
    if (response) return response.text();
    await sleep(200);
  }
}

const store = new Corestore(`${process.env.SKEP_DATA}/store`);
const base = new Autobase(store, joins ? Buffer.from(await askFirstNode(), 'hex') : null, {
  valueEncoding: 'json',
  ackInterval: 1000,
  open: (views) => views.get({ name: 'values', valueEncoding: 'json' }),
  async apply(batch, view, host) {
    for (const { value } of batch) {
      if (value.writer) await host.addWriter(Buffer.from(value.writer, 'hex'));
      else await view.append(value);
    }
  },
});
await base.ready();
http
  .createServer(async ({ url }, response) => {
    if (url !== '/') await base.append({ writer: url.slice(1) });
    response.end(base.key.toString('hex'));
  })
  .listen(8001);

/** Replicates over a socket, until either side fails or the other node is silent. */
function replicate(socket, isInitiator) {
  const stream = base.replicate(isInitiator);
  const end = () => {
    socket.destroy();
    stream.destroy();
  };
  const silence = setTimeout(end, SILENCE_MS);
  socket.setNoDelay().on('data', () => silence.refresh());
  socket.pipe(stream).pipe(socket);
  for (const side of [socket, stream]) side.on('error', end).on('close', end);
}

function keepConnected(name) {
  const socket = net.connect(7000, name);
  replicate(socket, true);
  socket.on('close', () => setTimeout(keepConnected, 500, name));
}

net.createServer((socket) => replicate(socket, false)).listen(7000);
for (let other = 1; other <= index; other++) keepConnected(`base-${other}`);
if (joins) await askFirstNode(base.local.key.toString('hex'));
while (!base.writable) await sleep(100);

async function readAll() {
  const view = base.view.snapshot();
  await view.ready();
  try {
    return await Promise.all(Array.from({ length: view.length }, (_, position) => view.get(position)));
  } finally {
    await view.close();
  }
}

http
  .createServer(async ({ method, url }, response) => {
    try {
      response.end(String(await (method === 'POST' ? base.append(url.slice(1)) : readAll())));
    } catch (error) {
      console.log(method, error.message);
      response.writeHead(500).end();
    }
  })
  .listen(8000);
process.on('SIGTERM', () => base.close().then(() => process.exit()));
