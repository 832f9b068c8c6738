/**
 * Compares how fast Skep, aria2 and libtorrent transfer a file between two processes over loopback. All use
 * the same disk and verify every piece. They take turns, so that background load affects them equally. The
 * time covers the leech process from start to exit. The copy is then compared with the source.
 *
 * `npm run bench -- transfer [--mib 1024] [--rounds 3] [--dir DIR] [--json]`
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { createMetainfo, encodeMetainfo, type Metainfo } from '@skep/p2p-core/metainfo';
import { freePort, isRunnable, killAndWait, waitForPort } from '../test/interop/clients/client.ts';
import { median, sha256Of, writeRandomFile } from './measure.ts';
import { type BenchTracker, startTracker } from './tracker.ts';

const HOST = '127.0.0.1';
const NAME = 'content';
const python = '/usr/bin/python3';
const skepProgram = fileURLToPath(new URL('../cli/bin/skep.js', import.meta.url));

interface Job {
  readonly torrent: string;
  /** Directory to seed from or download to. */
  readonly directory: string;
  readonly stateDirectory: string;
  readonly port: number;
}

interface Variant {
  readonly name: string;
  /** True if the client has no option for a peer address. */
  readonly needsTracker: boolean;
  version(): string;
  isInstalled(): boolean;
  /** Seeds `job.directory`. Resolves when the content is verified and available. */
  seed(job: Job, tracker: BenchTracker): Promise<ChildProcess>;
  /** Starts a download into `job.directory`. The process exits when it is complete. */
  get(job: Job, seedPort: number): ChildProcess;
}

const skep: Variant = {
  name: 'skep',
  needsTracker: false,
  version: () => outputOf(process.execPath, skepProgram, '--version'),
  isInstalled: () => true,
  async seed(job) {
    const child = startSkep(job, ['seed', join(job.directory, NAME), '--torrent', job.torrent]);
    await firstLine(child);
    return child;
  },
  get: (job, seedPort) =>
    startSkep(job, ['get', job.torrent, '-o', job.directory, '--peer', `${HOST}:${seedPort}`]),
};

const aria2: Variant = {
  name: 'aria2',
  needsTracker: true,
  version: () => outputOf('aria2c', '--version').split('\n')[0]!.replace('aria2 version ', ''),
  isInstalled: () => isRunnable('aria2c', '--version'),
  async seed(job, tracker) {
    const child = startAria2(job, ['--check-integrity=true', '--seed-ratio=0.0']);
    await tracker.seedAnnounced;
    await waitForPort(HOST, job.port);
    return child;
  },
  // Disable preallocation for a fair comparison: the other clients do not preallocate files.
  get: (job) => startAria2(job, ['--file-allocation=none', '--seed-time=0']),
};

const libtorrent: Variant = {
  name: 'libtorrent',
  needsTracker: false,
  version: () => outputOf(python, '-c', 'import libtorrent; print(libtorrent.__version__)'),
  isInstalled: () => isRunnable(python, '-c', 'import libtorrent'),
  async seed(job) {
    const child = startLibtorrent(job, 0);
    await firstLine(child);
    return child;
  },
  get: (job, seedPort) => startLibtorrent(job, seedPort),
};

/** Runs the comparison, prints it, and resolves to an exit status. */
async function run(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mib: { type: 'string', default: '1024' },
      rounds: { type: 'string', default: '3' },
      dir: { type: 'string', default: tmpdir() },
      json: { type: 'boolean', default: false },
    },
  });
  const [mib, rounds] = [Number(values.mib), Number(values.rounds)];
  if (!(mib >= 1) || !(rounds >= 1)) throw new Error('--mib and --rounds must be at least 1');
  const log = (line: string) => (values.json ? console.error(line) : console.log(line));

  const sides = [skep, aria2, libtorrent].filter((variant) => {
    if (variant.isInstalled()) return true;
    log(`Skipping ${variant.name}: it is not installed`);
    return false;
  });
  const lengthBytes = mib * 2 ** 20;
  const directory = mkdtempSync(join(values.dir, 'skep-transfer-'));
  try {
    const original = join(directory, 'original');
    mkdirSync(original);
    const sha256 = writeRandomFile(join(original, NAME), lengthBytes);
    const host = createNodeHost();
    const metainfo = await createMetainfo(host, join(original, NAME), {});
    await host.close();
    log(`${mib} MiB in ${metainfo.info.pieceCount} pieces of ${metainfo.info.pieceLength / 1024} KiB`);

    const seconds = new Map<string, number[]>(sides.map(({ name }) => [name, []]));
    for (let round = 0; round < rounds; round++) {
      // Rotate which client goes first.
      for (let turn = 0; turn < sides.length; turn++) {
        const variant = sides[(round + turn) % sides.length]!;
        const took = await transfer(variant, directory, metainfo, sha256);
        seconds.get(variant.name)!.push(took);
        log(`round ${round + 1}  ${row(variant.name, took, lengthBytes)}`);
      }
    }
    const ours = median(seconds.get(skep.name)!);
    const result = sides.map(({ name, version }) => {
      const medianSeconds = median(seconds.get(name)!);
      const rateMegabytes = lengthBytes / medianSeconds / 1e6;
      return {
        name,
        version: version(),
        seconds: medianSeconds,
        secondsByRound: seconds.get(name)!,
        rateMegabytes,
        skepToIt: medianSeconds / ours,
      };
    });
    if (values.json) console.log(JSON.stringify({ lengthBytes, rounds, sides: result }));
    for (const { name, version, seconds: medianSeconds, skepToIt } of result)
      log(
        `median   ${row(name, medianSeconds, lengthBytes)}  ${name === skep.name ? '' : `skep is ${skepToIt.toFixed(2)} times as fast`}  (${version})`,
      );
    return 0;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Runs one transfer and returns its duration in seconds. Throws if the copy differs from the source. */
async function transfer(
  variant: Variant,
  directory: string,
  metainfo: Metainfo,
  sha256: string,
): Promise<number> {
  // Start a tracker for each transfer, so that it returns no peers from earlier rounds.
  const tracker = await startTracker(HOST);
  const torrent = join(directory, 'content.torrent');
  writeFileSync(
    torrent,
    encodeMetainfo({ ...metainfo, trackers: variant.needsTracker ? [[tracker.url]] : [] }),
  );
  const target = join(directory, 'target');
  const states = ['seed', 'get'].map((role) => join(directory, `state-${role}`));
  for (const each of [target, ...states]) mkdirSync(each);
  const running: ChildProcess[] = [];
  try {
    const [seedPort, getPort] = [await freePort(HOST), await freePort(HOST)];
    running.push(
      await variant.seed(
        { torrent, directory: join(directory, 'original'), stateDirectory: states[0]!, port: seedPort },
        tracker,
      ),
    );
    const started = performance.now();
    const leech = variant.get(
      { torrent, directory: target, stateDirectory: states[1]!, port: getPort },
      seedPort,
    );
    running.push(leech);
    const code = await new Promise((resolve) => leech.once('exit', resolve));
    const took = (performance.now() - started) / 1000;
    if (code !== 0) throw new Error(`${variant.name}: the download exited with ${code}`);
    if (sha256Of(join(target, NAME)) !== sha256) throw new Error(`${variant.name}: the copy differs`);
    return took;
  } finally {
    for (const child of running) await killAndWait(child);
    await tracker.stop();
    for (const each of [target, ...states]) rmSync(each, { recursive: true, force: true });
  }
}

function startSkep({ stateDirectory, port }: Job, args: readonly string[]): ChildProcess {
  const listen = ['--host', HOST, '--port', String(port), '--no-dht', '--no-lsd', '--json'];
  return spawn(process.execPath, [skepProgram, ...args, ...listen], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, SKEP_STATE: stateDirectory },
  });
}

function startAria2({ torrent, directory, port }: Job, options: readonly string[]): ChildProcess {
  const isolated = [
    '--no-conf',
    '--quiet',
    '--enable-dht=false',
    '--enable-dht6=false',
    '--bt-enable-lpd=false',
  ];
  const place = [`--interface=${HOST}`, `--listen-port=${port}`, `--dir=${directory}`];
  return spawn('aria2c', [...isolated, ...place, ...options, torrent], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

function startLibtorrent({ torrent, directory, port }: Job, peerPort: number): ChildProcess {
  const script = join(import.meta.dirname, 'libtorrent_peer.py');
  return spawn(python, [script, torrent, directory, String(port), String(peerPort)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

/** Resolves with the first line of output. Rejects if the process exits before that. */
function firstLine(child: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    createInterface({ input: child.stdout! }).once('line', resolve);
    child.once('exit', (code) => reject(new Error(`the seed exited early with ${code}`)));
  });
}

function outputOf(program: string, ...args: string[]): string {
  return spawnSync(program, args, { encoding: 'utf8' }).stdout.trim();
}

function row(name: string, seconds: number, lengthBytes: number): string {
  return `${name.padEnd(10)}  ${seconds.toFixed(2).padStart(6)} s  ${(lengthBytes / seconds / 1e6).toFixed(0).padStart(5)} MB/s`;
}

process.exitCode = await run(process.argv.slice(2));
