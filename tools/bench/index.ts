/** Measures an index node on the real disk and loopback, and replication traffic in the simulator. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RandomStream } from '@skep/p2p-core/host';
import { createNodeHost } from '@skep/p2p-core/host/node';
import {
  type IndexNode,
  openIndexStore,
  searchIndex,
  startAnnouncer,
  startIndexNode,
} from '@skep/p2p-core/search';
import { infoNamed, seeded } from '@skep/p2p-core/search/testing';
import { measureTraffic } from '../../test/index/world.ts';

const { values } = parseArgs({
  options: { rows: { type: 'string', default: '100000' }, dir: { type: 'string', default: tmpdir() } },
});
const rows = Number(values.rows);
if (!Number.isInteger(rows) || rows < 1) throw new Error(`--rows takes a whole number, not ${values.rows}`);

const random = new RandomStream(1, 'index benchmark');
const vocabulary = Array.from({ length: 50_000 }, (_, rank) =>
  String.fromCharCode(...random.bytes(4 + (rank % 6)).map((byte) => 97 + (byte % 26))),
);
/** Words follow Zipf's law, as in natural text. */
const word = () => vocabulary[Math.floor(vocabulary.length ** random.float()) - 1]!;
const words = (count: number) => Array.from({ length: count }, word).join('.');
let serial = 0;
const torrents = (count: number, fileCount: (at: number) => number) =>
  Array.from({ length: count }, (_, at) => {
    const files = Array.from({ length: fileCount(at) }, (_, number) => `${number}.${words(2)}.flac`);
    return infoNamed(`${words(4)}.${serial++}`, files.length > 1 ? { files } : {});
  });
const mixed = (count: number) => torrents(count, (at) => (at % 4 === 0 ? 10 : 1));

async function printRate(label: string, count: number, work: () => Promise<void>): Promise<void> {
  const [startMs, cpu] = [performance.now(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(cpu);
  const rate = (ms: number) => Math.round((count * 1_000) / ms);
  console.log(
    `${label}: ${rate(performance.now() - startMs)} rows/s (${rate((user + system) / 1_000)} per CPU second)`,
  );
}

async function waitForRows(node: IndexNode, count: number): Promise<void> {
  while (node.stats().rows < count) await new Promise((resolve) => setTimeout(resolve, 10));
}

const host = createNodeHost();
const directory = mkdtempSync(join(values.dir, 'skep-index-'));
const start = (name: string) =>
  startIndexNode({ host }, { listen: { host: '127.0.0.1', port: 0 }, path: join(directory, name) });
try {
  const infos = mixed(rows);
  const store = await openIndexStore(host, join(directory, 'first'));
  await printRate(`add ${rows} rows (goal: 5000 rows/s)`, rows, () => store.add(infos));
  await store.close();
  await printRate('check the file at the start', rows, async () => (await start('first')).close());
  console.log(`disk: ${Math.round(statSync(join(directory, 'first')).size / rows)} bytes per row`);

  const [first, second] = [await start('first'), await start('second')];
  const queries = {
    'one word': word,
    'three words': () => words(3),
    'one letter': () => word()[0]!,
    'the commonest word': () => vocabulary[0]!,
    'the eight commonest words': () => vocabulary.slice(0, 8).join(' '),
  };
  for (const [label, query] of Object.entries(queries)) {
    const times: number[] = [];
    const cpuTimes: number[] = [];
    while (times.length < 200) {
      const [startMs, cpu] = [performance.now(), process.threadCpuUsage()];
      await searchIndex(host, [first.listen], query());
      times.push(performance.now() - startMs);
      const { user, system } = process.threadCpuUsage(cpu);
      cpuTimes.push((user + system) / 1_000);
      // The node rests for as long as it worked. The next search must not count that rest.
      await new Promise((resolve) => setTimeout(resolve, times.at(-1)));
    }
    const p95 = (all: number[]) => all.sort((a, b) => a - b)[189]!.toFixed(1);
    console.log(`search for ${label} (goal: 20 ms): p95 ${p95(times)} ms (${p95(cpuTimes)} ms of CPU)`);
  }

  second.setPartners([first.listen]);
  await printRate('fill an empty replica', rows, () => waitForRows(second, rows));
  await second.close();
  const announcer = startAnnouncer({ host, node: { torrents: new Map(mixed(1_000).map(seeded)) } });
  announcer.setIndexNodes([first.listen]);
  await printRate('announce from one seed', 1_000, () => waitForRows(first, rows + 1_000));
  announcer.close();
  await first.close();
} finally {
  await host.close();
  rmSync(directory, { recursive: true });
}

for (const replicas of [3, 5])
  for (const count of [100, 5_000])
    for (const files of [1, 10]) {
      const { bytes, neededBytes, goalBytes } = await measureTraffic(
        replicas,
        torrents(count, () => files),
      );
      console.log(
        `traffic, ${replicas} replicas, ${count} torrents, files each ${files}: ` +
          `${(bytes / neededBytes).toFixed(2)} × the rows, ${Math.round((100 * bytes) / goalBytes)} % of the goal`,
      );
    }
