/** Runs one seed and its leeches of one client, and measures their processes through /proc. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeMetainfo, type Metainfo } from '@skep/p2p-core/metainfo';
import { killAndWait } from '../../../test/interop/clients/client.ts';
import { freePort } from '../../../test/setup/free-port.ts';
import { cpuSecondsOf, peakMegabytesOf, sha256Of } from '../measure.ts';
import { startTracker } from '../tracker.ts';
import { type Client, HOST, type Job, NAME } from './clients.ts';

export interface Work {
  /** Holds the content in `original/`. */
  readonly directory: string;
  readonly metainfo: Metainfo;
  readonly sha256: string;
  readonly leeches: number;
  /** Whether the time and the processor time include the seed's start. They always include the leeches'. */
  readonly countsSeedStart: boolean;
}

export interface Round {
  /** Until the last leech has exited. */
  readonly seconds: number;
  /** The sum over all processes. */
  readonly cpuSeconds: number;
  /** The peak resident memory of the largest process. */
  readonly memoryMegabytes: number;
}

const MEMORY_POLL_MS = 50;
const isRunning = ({ exitCode, signalCode }: ChildProcess) => exitCode === null && signalCode === null;

/** Rejects if a client fails, or if a copy differs from the source. */
export async function runRound(client: Client, work: Work): Promise<Round> {
  // Start a tracker for each round, so that it returns no peers from earlier rounds.
  const tracker = await startTracker(HOST);
  const scratch = mkdtempSync(join(work.directory, 'round-'));
  const torrent = join(scratch, 'content.torrent');
  const trackers = client.needsTracker || work.leeches > 1 ? [[tracker.url]] : [];
  writeFileSync(torrent, encodeMetainfo({ ...work.metainfo, trackers }));
  const jobs: Job[] = [];
  while (jobs.length <= work.leeches) {
    const port = await freePort(HOST);
    if (jobs.some((job) => job.port === port)) continue;
    const [directory, stateDirectory] = [join(scratch, `data-${port}`), join(scratch, `state-${port}`)];
    for (const folder of [directory, stateDirectory]) mkdirSync(folder);
    jobs.push({ torrent, directory, stateDirectory, port });
  }
  const seedJob = { ...jobs.shift()!, directory: join(work.directory, 'original') };
  const running: ChildProcess[] = [];
  let memoryMegabytes = 0;
  const readMemory = () => {
    memoryMegabytes = Math.max(
      memoryMegabytes,
      ...running.filter(isRunning).map(({ pid }) => peakMegabytesOf(pid!)),
    );
  };
  const timer = setInterval(readMemory, MEMORY_POLL_MS);
  try {
    let start = { ms: performance.now(), cpuSeconds: cpuSecondsOf('self', 'children') };
    const seed = await client.seed(seedJob, tracker);
    running.push(seed);
    if (!work.countsSeedStart)
      start = { ms: performance.now(), cpuSeconds: start.cpuSeconds + cpuSecondsOf(seed.pid!, 'own') };
    const leeches = jobs.map((job) => client.get(job, seedJob.port));
    running.push(...leeches);
    await Promise.all(
      leeches.map(async (leech) => {
        leech.stdout?.resume();
        const [code, signal] = await once(leech, 'exit');
        if (code !== 0 && signal !== client.endSignal)
          throw new Error(`${client.name}: a download exited with ${code ?? signal}`);
      }),
    );
    const seconds = (performance.now() - start.ms) / 1_000;
    const cpuSeconds = cpuSecondsOf('self', 'children') + cpuSecondsOf(seed.pid!, 'own') - start.cpuSeconds;
    if (jobs.some(({ directory }) => sha256Of(join(directory, NAME)) !== work.sha256))
      throw new Error(`${client.name}: a copy differs from the source`);
    return { seconds, cpuSeconds, memoryMegabytes };
  } finally {
    clearInterval(timer);
    for (const child of running) await killAndWait(child);
    await tracker.stop();
    rmSync(scratch, { recursive: true });
  }
}
