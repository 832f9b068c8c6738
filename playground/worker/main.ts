/** Runs one simulated cluster for the page. Time advances only when the page orders it. */
import { type ApiCall, Playground } from '@skep/sim';
import { builtinModules } from './globals.ts';
import type { Answer, Order } from './protocol.ts';
import { allowedSources } from './strategy-sandbox.ts';

let playground: Playground;
let pageUrl: string;
/** Changes and time wait for this, in order, so that SQLite is there before an index node starts. */
let loaded = Promise.resolve();
const readers = new Map<number, ReadableStreamDefaultReader<Uint8Array>>();

async function loadSqlite(): Promise<void> {
  builtinModules['node:sqlite'] = await import(new URL('sqlite.js', pageUrl).href).catch(() => {
    throw new Error(
      'Index nodes need a database that did not load. They work only if this page comes from a web server.',
    );
  });
}

const addsIndexNode = ({ body }: ApiCall) => body?.includes('"group":"index"') === true;

async function obey(id: number, order: Order, send: (answer: Answer) => void): Promise<void> {
  if (order.kind === 'cancel') return readers.get(id)?.cancel();
  if (order.kind === 'change') {
    if (addsIndexNode(order.call)) loaded = loadSqlite();
    await loaded;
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
  await loaded;
  if (order.kind === 'advance') await playground.advanceTo(order.toMs);
  else {
    pageUrl = order.pageUrl;
    for (const source of Object.values(order.setup.cluster.sources ?? {})) allowedSources.add(source);
    if (order.setup.cluster.index || order.changes.some(addsIndexNode)) await loadSqlite();
    playground = await Playground.open(order.setup, order.seed, order.changes);
  }
  const { nowMs, startWallTimeMs, traceHash } = playground;
  send({ kind: 'clock', clock: { nowMs, startWallTimeMs, traceHash } });
}

addEventListener('message', ({ data: [id, order] }: MessageEvent<[number, Order]>) => {
  const send = (answer: Answer) => postMessage([id, answer]);
  obey(id, order, send).catch((error: Error) => send({ kind: 'failure', message: error.message }));
});
