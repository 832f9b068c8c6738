/**
 * Commands must reach an idle agent without waiting for its next report. If each of them waited, the test would
 * take five minutes and time out.
 */
import { afterEach, expect, test } from 'vitest';
import { until } from '../../setup/waiting.ts';
import { ChaosCluster } from './cluster.ts';
import { shareContent } from './content.ts';

const COMMANDS = 10;
const REPORT_INTERVAL_MS = 30_000;

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

test('a command reaches an idle agent before its next report', { timeout: 90_000 }, async () => {
  cluster = await ChaosCluster.start({ bootstrap: 1, peers: 1, reportIntervalMs: REPORT_INTERVAL_MS });
  for (let round = 1; round <= COMMANDS; round++) {
    const content = { name: `small-${round}.bin`, length: 1_000, seedSlot: 'peer-1', leeches: [] };
    const { infoHash } = await shareContent(cluster, content);
    // The agent is idle again when it has reported the torrent's hash.
    await until('the torrent to be checked', async () => {
      const peer = (await cluster.nodes())?.find((node) => node.role === 'peer');
      return peer?.torrents.find((torrent) => torrent.infoHash === infoHash)?.sha256;
    });
  }
});
