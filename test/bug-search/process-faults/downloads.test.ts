/**
 * Kills random processes during downloads, for 2 rounds in one cluster. After each round:
 * - Every download is complete and verified.
 * - Only data that was in flight was downloaded twice.
 * - Every slot has exactly one machine.
 *
 * SKEP_TEST_SEED repeats the same kills, although process timing varies. SKEP_CHAOS_ROUNDS sets the number
 * of rounds. `npm run soak -- properties` runs 10 of them with random seeds.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeView } from '@skep/contract';
import { signalProcess } from '@skep/host/process-identity';
import { afterEach, expect, test } from 'vitest';
import { testSeed } from '../../setup/seed.ts';
import { pause, until } from '../../setup/waiting.ts';
import { ChaosCluster } from './cluster.ts';
import { type Content, sha256Of, shareContent } from './content.ts';
import { DownloadLedger } from './download-ledger.ts';
import { seededRandom } from './random.ts';

const rounds = Number(process.env.SKEP_CHAOS_ROUNDS ?? 2);
const MEBIBYTE = 1024 * 1024;
const PIECE_LENGTH = 128 * 1024;
/** Makes a download last one to two seconds, so that the kills happen during it. */
const RATE_BYTES_PER_SECOND = 24 * MEBIBYTE;
const LATEST_KILL_MS = 1_500;
const MAX_OUTAGE_MS = 300;
const SAMPLE_MS = 25;
const SEED_SLOT = 'peer-1';
const slots = ['bootstrap-1', 'bootstrap-2', 'bootstrap-3', 'peer-1', 'peer-2', 'peer-3', 'peer-4', 'peer-5'];
const leeches = slots.slice(4);
const API = 'control-api';

interface Kill {
  readonly victim: string;
  readonly afterMs: number;
  /** Time until the control API restarts, if it is the victim. */
  readonly outageMs: number;
}

interface Round {
  readonly round: number;
  readonly length: number;
  readonly kills: readonly Kill[];
}

let cluster: ChaosCluster;

afterEach(async () => {
  expect(await cluster.end()).toEqual({ processes: [], files: [] });
});

test(`downloads survive ${rounds} rounds of kill -9, seed ${testSeed}`, {
  timeout: 20 * 60_000,
}, async () => {
  const random = seededRandom(testSeed);
  cluster = await ChaosCluster.start({
    bootstrap: 3,
    peers: 5,
    graceMs: 6_000,
    leaseMs: 2_000,
    watchdogMs: 1_500,
    reportIntervalMs: 100,
    redeploymentsPerSlot: 100,
    redeploymentsPerCluster: 1_000,
    downloadBytesPerSecond: RATE_BYTES_PER_SECOND,
  });
  const lost = { killed: 0, finished: 0 };
  for (let round = 1; round <= rounds; round++) {
    const length = (16 + random.below(33)) * MEBIBYTE - random.below(PIECE_LENGTH);
    const kills = random.pick([...slots, API], 1 + random.below(2)).map((victim) => ({
      victim,
      afterMs: random.below(LATEST_KILL_MS),
      outageMs: random.below(MAX_OUTAGE_MS),
    }));
    try {
      const { killed, finished } = await runRound({ round, length, kills });
      lost.killed = Math.max(lost.killed, killed);
      lost.finished = Math.max(lost.finished, finished);
    } catch (cause) {
      const plan = kills.map(({ victim, afterMs }) => `${victim} after ${afterMs} ms`).join(', ');
      const message = cause instanceof Error ? cause.message : String(cause);
      throw new Error(`seed ${testSeed}, round ${round} (${length} bytes; ${plan}): ${message}`, { cause });
    }
  }
  console.log(
    `seed ${testSeed}: a kill lost at most ${lost.killed} bytes in flight; ` +
      `surviving machines received at most ${lost.finished} surplus bytes`,
  );
});

async function runRound({ round, length, kills }: Round): Promise<{ killed: number; finished: number }> {
  const content = await shareContent(cluster, {
    name: `round-${round}.bin`,
    length,
    pieceLength: PIECE_LENGTH,
    seedSlot: SEED_SLOT,
  });
  const ledger = new DownloadLedger(content.infoHash, leeches);
  const sampling = sample(ledger);
  await Promise.all(kills.map(applyKill));
  try {
    await until(
      'every download to be verified',
      async () => (await cluster.nodes())?.every((node) => isDone(node, content)),
      { timeoutMs: 120_000, state: () => cluster.describe() },
    );
  } finally {
    await sampling.stop();
  }
  expect(ledger.violations(length)).toEqual([]);
  const copyOf = (slot: string) => join(cluster.dataOf(slot), 'content', content.infoHash, content.name);
  for (const slot of leeches) expect(await sha256Of(copyOf(slot)), slot).toBe(content.sha256);
  await settle();
  await cluster.api.removeTorrent({ params: { ...cluster.params, infoHash: content.infoHash } });
  await until('every node to drop the torrent', async () =>
    (await cluster.nodes())?.every(({ torrents }) => torrents.length === 0),
  );
  for (const slot of leeches) await rm(copyOf(slot));
  await rm(content.root, { recursive: true });
  return ledger.worst();
}

async function applyKill({ victim, afterMs, outageMs }: Kill): Promise<void> {
  await pause(afterMs);
  if (victim === API) {
    await cluster.killApi();
    await pause(outageMs);
    await cluster.startApi();
  } else {
    // Use the process list, because the control API may be down.
    for (const { process } of cluster.machines(victim)) signalProcess(process, 'SIGKILL');
  }
}

/**
 * Whether the node has reported the verified content. Always true for bootstrap nodes, which download
 * nothing.
 */
function isDone(node: NodeView, { infoHash, sha256 }: Content): boolean {
  if (node.role === 'bootstrap') return true;
  const holding = node.torrents.find((torrent) => torrent.infoHash === infoHash);
  if (holding?.state === 'error') throw new Error(`${node.slot}: ${holding.message}`);
  return holding?.sha256 === sha256;
}

/** Polls the nodes and updates the ledger until stopped. */
function sample(ledger: DownloadLedger): { stop(): Promise<void> } {
  let stopped = false;
  const running = (async () => {
    while (!stopped) {
      for (const node of (await cluster.nodes()) ?? []) ledger.note(node);
      await pause(SAMPLE_MS);
    }
    for (const node of (await cluster.nodes()) ?? []) ledger.note(node);
  })();
  return {
    async stop() {
      stopped = true;
      await running;
    },
  };
}

/** Waits for all redeployments, then checks that the process list matches the control API's nodes. */
async function settle(): Promise<void> {
  await cluster.awaitServing();
  await until(
    'every redeployment to finish',
    async () =>
      (await cluster.redeployments()).every(
        ({ state, times }) => state === 'cancelled' || (state === 'complete' && times.goneMs !== undefined),
      ),
    { state: () => cluster.describe() },
  );
  const nodes = await cluster.awaitServing();
  const reported = nodes.map(({ slot, generation, machine }) => `${slot}@${generation} is ${machine}`);
  const running = cluster
    .machines()
    .map((machine) => `${machine.slot}@${machine.generation} is ${machine.process.pid}`);
  expect(running.sort()).toEqual(reported.sort());
}
