/**
 * Compares Skep with other clients on the same work. All use the same disk and verify every piece. They take
 * turns, so that background load affects them equally.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createNodeHost } from '@skep/host/node';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { median, writeRandomFile } from '../measure.ts';
import { clients, NAME } from './clients.ts';
import { type Round, runRound, type Work } from './round.ts';

const PAUSE_MS = 3_000;

/** Reads the options of the command line, runs the comparison and prints it. */
export async function race(
  shape: Pick<Work, 'leeches' | 'countsSeedStart'>,
  defaultMib: number,
): Promise<void> {
  const { values } = parseArgs({
    options: {
      mib: { type: 'string', default: String(defaultMib) },
      rounds: { type: 'string', default: '7' },
      clients: { type: 'string' },
      dir: { type: 'string', default: tmpdir() },
      json: { type: 'boolean', default: false },
    },
  });
  const [mib, rounds] = [Number(values.mib), Number(values.rounds)];
  if (!(mib >= 1) || !(rounds >= 1)) throw new Error('--mib and --rounds must be at least 1');
  const log = values.json ? console.error : console.log;
  const installed = clients.filter((client, at) => {
    if (at > 0 && values.clients?.split(',').includes(client.name) === false) return false;
    if (client.isInstalled()) return true;
    log(`Skipping ${client.name}: it is not installed`);
    return false;
  });
  const lengthBytes = mib * 2 ** 20;
  const directory = mkdtempSync(join(values.dir, 'skep-race-'));
  try {
    const original = join(directory, 'original', NAME);
    mkdirSync(join(directory, 'original'));
    const sha256 = writeRandomFile(original, lengthBytes);
    const host = createNodeHost();
    const metainfo = await createMetainfo(host, original, {});
    await host.close();
    log(`${mib} MiB in ${metainfo.info.pieceCount} pieces of ${metainfo.info.pieceLength / 1024} KiB`);

    const results = installed.map((client) => ({ client, rounds: [] as Round[] }));
    for (let round = 0; round < rounds; round++) {
      // The cost of filling the page cache depends on what ran just before, so shuffle the order and pause.
      const order = results
        .map((result) => ({ result, rank: Math.random() }))
        .sort((a, b) => a.rank - b.rank);
      for (const { result } of order) {
        await sleep(PAUSE_MS);
        const measured = await runRound(result.client, { ...shape, directory, metainfo, sha256 });
        result.rounds.push(measured);
        log(`round ${round + 1}  ${row(result.client.name, measured)}`);
      }
    }
    const ours = mediansOf(results[0]!.rounds);
    const sides = results.map(({ client, rounds }) => {
      const medians = mediansOf(rounds);
      return {
        name: client.name,
        version: client.version(),
        ...medians,
        secondsByRound: rounds.map(({ seconds }) => seconds),
        rateMegabytes: (shape.leeches * lengthBytes) / medians.seconds / 1e6,
        skepToIt: medians.seconds / ours.seconds,
      };
    });
    if (values.json) console.log(JSON.stringify({ lengthBytes, leeches: shape.leeches, rounds, sides }));
    for (const side of sides)
      log(`median   ${row(side.name, side)}  skepToIt ${side.skepToIt.toFixed(2)}  (${side.version})`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function mediansOf(rounds: readonly Round[]): Round {
  const of = (field: keyof Round) => median(rounds.map((round) => round[field]));
  return { seconds: of('seconds'), cpuSeconds: of('cpuSeconds'), memoryMegabytes: of('memoryMegabytes') };
}

function row(name: string, { seconds, cpuSeconds, memoryMegabytes }: Round): string {
  const fixed = (value: number, digits: number) => value.toFixed(digits).padStart(6);
  return `${name.padEnd(11)} ${fixed(seconds, 2)} s ${fixed(cpuSeconds, 2)} s CPU ${fixed(memoryMegabytes, 0)} MB`;
}
