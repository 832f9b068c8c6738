/**
 * Commands must reach an idle agent without waiting for its next report, which is up to 30 s away here. The
 * latency depends on the machine, so the test prints it and uses a generous limit.
 */
import { afterEach, expect, test } from 'vitest';
import { ChaosCluster } from './cluster.ts';
import { shareContent } from './content.ts';
import { until } from './waiting.ts';

const COMMANDS = 20;
const REPORT_INTERVAL_MS = 30_000;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

test('a command reaches an idle agent within a second', { timeout: 120_000 }, async () => {
  cluster = await ChaosCluster.start({ bootstrap: 1, peers: 1, reportIntervalMs: REPORT_INTERVAL_MS });
  const tookMs: number[] = [];
  for (let round = 1; round <= COMMANDS; round++) {
    const startMs = performance.now();
    const content = { name: `small-${round}.bin`, length: 1_000, seedSlot: 'peer-1', leeches: [] };
    const { infoHash } = await shareContent(cluster, content);
    const held = async () => {
      const peer = (await cluster.nodes())?.find((node) => node.role === 'peer');
      return peer?.torrents.find((torrent) => torrent.infoHash === infoHash);
    };
    // Once the node reports the torrent, it must have received the command.
    await until('the command to arrive', held, { everyMs: 2 });
    tookMs.push(performance.now() - startMs);
    // Wait until the agent is idle again.
    await until('the torrent to be checked', async () => (await held())?.sha256 !== undefined);
  }
  tookMs.sort((one, other) => one - other);
  const percentile = (part: number) => Math.round(tookMs[Math.ceil(tookMs.length * part) - 1]!);
  console.log(
    `torrent creation and command round trip: median ${percentile(0.5)} ms, p95 ${percentile(0.95)} ms`,
  );
  expect(percentile(0.95)).toBeLessThan(1_000);
});
