/**
 * Compares a DHT node of Skep with one of `bittorrent-dht`. Each joins the same network of 300 nodes, answers a
 * stream of `get_peers` queries, and then looks up announced keys. Rates are per second of the node's own CPU time.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { randomBytes, randomFillSync } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { killAndWait } from '../../test/interop/clients/client.ts';
import { startDht } from './dht/network.ts';
import type { Lookups, Result } from './dht/subject.ts';
import { median, printRows, threadSecondsOf } from './measure.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
  },
});
const seconds = Number(values.seconds);
const NODES = 300;
const PENDING_QUERIES = 64;

const network = [await startDht()];
const bootstrapPort = network[0]!.local.port;
for (; network.length < NODES; await sleep(5)) network.push(await startDht(bootstrapPort));
await sleep(2_000);
const keys = network.slice(0, 200).map((dht) => {
  const key = randomBytes(20);
  dht.announce(key, 6881);
  return key.toString('hex');
});
await sleep(2_000);

/** Returns the number of responses that list nodes. */
async function countAnswers(port: number): Promise<number> {
  const query = Buffer.from(
    `d1:ad2:id20:${'i'.repeat(20)}9:info_hash20:${'h'.repeat(20)}e1:q9:get_peers2:roi1e1:t2:aa1:y1:qe`,
  );
  const keyAt = query.indexOf('hhhh', query.indexOf('hash20:') + 7);
  const socket = createSocket('udp4');
  await new Promise<void>((resolve) => socket.connect(port, '127.0.0.1', resolve));
  const send = () => socket.send(Buffer.from(randomFillSync(query, keyAt, 20)));
  let answers = 0;
  socket.on('message', (message) => {
    if (!message.includes('5:nodes')) return;
    answers++;
    send();
  });
  for (let count = 0; count < PENDING_QUERIES; count++) send();
  await sleep(seconds * 1_000);
  socket.close();
  return answers;
}

const children: ChildProcess[] = [];

async function measure(name: string) {
  const child = fork(join(import.meta.dirname, 'dht/subject.ts'), [name, String(bootstrapPort)]);
  // A dead node would stay in the routing tables, and slow down the lookups of later rounds.
  children.push(child);
  child.on('exit', (code) => code && process.exit(code));
  const [port] = await once(child, 'message');
  await sleep(1_000);
  const times = [threadSecondsOf(child.pid!)];
  const cpuSince = () => times[times.push(threadSecondsOf(child.pid!)) - 1]! - times.at(-2)!;
  const answersPerCpuSecond = (await countAnswers(port)) / cpuSince();
  child.send({ keys, seconds } satisfies Lookups);
  const [{ lookups, found }] = (await once(child, 'message')) as [Result];
  const lookupsPerCpuSecond = lookups / cpuSince();
  return {
    answersPerCpuSecond,
    lookupsPerCpuSecond,
    lookupsPerSecond: lookups / seconds,
    found: found / lookups,
  };
}

const names = ['skep', 'bittorrent-dht'];
const rounds: Record<string, number>[][] = names.map(() => []);
for (let round = 0; round < Number(values.rounds); round++)
  for (const [at, name] of names.entries()) rounds[at]!.push(await measure(name));
for (const child of children) await killAndWait(child);
for (const dht of network) dht.close();
const medianOf = (at: number, field: string) => median(rounds[at]!.map((round) => round[field]!));
printRows(
  names.map((name, at) => ({
    name,
    ...Object.fromEntries(Object.keys(rounds[at]![0]!).map((field) => [field, medianOf(at, field)])),
    skepToIt: medianOf(0, 'lookupsPerCpuSecond') / medianOf(at, 'lookupsPerCpuSecond'),
  })),
  values.json,
);
