/** Runs one simulated cluster for the page. Time advances only when the page orders it. */
import { Playground } from '@skep/sim';
import { builtinModules } from './globals.ts';
import type { Answer, Order } from './protocol.ts';

let playground: Playground;
const readers = new Map<number, ReadableStreamDefaultReader<Uint8Array>>();

async function loadSqlite(pageUrl: string): Promise<void> {
  builtinModules['node:sqlite'] = await import(new URL('sqlite.js', pageUrl).href).catch(() => {
    throw new Error('This scenario needs SQLite, which did not load. Open the playground from a web server.');
  });
}

async function obey(id: number, order: Order, send: (answer: Answer) => void): Promise<void> {
  if (order.kind === 'cancel') return readers.get(id)?.cancel();
  if (order.kind === 'change') {
    const { status, text } = await playground.change(order.call);
    send({ kind: 'status', status });
    send({ kind: 'part', bytes: new TextEncoder().encode(text) });
    return send({ kind: 'end' });
  }
  if (order.kind === 'read') {
    const { status, body } = await playground.read(order.path);
    send({ kind: 'status', status });
    const reader = body!.getReader();
    readers.set(id, reader);
    for (let part = await reader.read(); !part.done; part = await reader.read())
      send({ kind: 'part', bytes: part.value });
    readers.delete(id);
    return send({ kind: 'end' });
  }
  if (order.kind === 'advance') await playground.advanceTo(order.toMs);
  else {
    if (order.setup.cluster.index) await loadSqlite(order.pageUrl);
    playground = await Playground.open(order.setup, order.seed, order.changes);
  }
  const { nowMs, startWallTimeMs, traceHash } = playground;
  send({ kind: 'clock', clock: { nowMs, startWallTimeMs, traceHash } });
}

addEventListener('message', ({ data: [id, order] }: MessageEvent<[number, Order]>) => {
  const send = (answer: Answer) => postMessage([id, answer]);
  obey(id, order, send).catch((error: Error) => send({ kind: 'failure', message: error.message }));
});
