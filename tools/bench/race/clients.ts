/** Starts each BitTorrent client as a seed or a leech on loopback, over TCP and without the DHT. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { isRunnable, waitForPort } from '../../../test/interop/clients/client.ts';
import { skepProgram } from '../measure.ts';
import type { BenchTracker } from '../tracker.ts';

export const HOST = '127.0.0.1';
export const NAME = 'content';
const PYTHON = '/usr/bin/python3';

export interface Job {
  readonly torrent: string;
  /** Directory to seed from or download to. */
  readonly directory: string;
  readonly stateDirectory: string;
  readonly port: number;
}

export interface Client {
  readonly name: string;
  /** True if the client has no option for a peer address. */
  readonly needsTracker: boolean;
  /** The signal that ends a complete download, if the client cannot exit by itself. */
  readonly endSignal?: NodeJS.Signals;
  version(): string;
  isInstalled(): boolean;
  /** Seeds `job.directory`. Resolves when the content is verified and available. */
  seed(job: Job, tracker: BenchTracker): Promise<ChildProcess>;
  /** Starts a download into `job.directory`. The process exits when it is complete. */
  get(job: Job, seedPort: number): ChildProcess;
}

const skep: Client = {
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

const aria2: Client = {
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

const libtorrent: Client = {
  name: 'libtorrent',
  needsTracker: false,
  version: () => outputOf(PYTHON, '-c', 'import libtorrent; print(libtorrent.__version__)'),
  isInstalled: () => isRunnable(PYTHON, '-c', 'import libtorrent'),
  async seed(job) {
    const child = startLibtorrent(job, 0);
    await firstLine(child);
    return child;
  },
  get: (job, seedPort) => startLibtorrent(job, seedPort),
};

const qbittorrent: Client = {
  name: 'qbittorrent',
  needsTracker: true,
  endSignal: 'SIGKILL',
  version: () => outputOf('qbittorrent-nox', '--version').replace('qBittorrent v', ''),
  isInstalled: () => isRunnable('qbittorrent-nox', '--version'),
  async seed(job, tracker) {
    const child = startQbittorrent(job, { endsWhenComplete: false });
    await tracker.seedAnnounced;
    return child;
  },
  get: (job) => startQbittorrent(job, { endsWhenComplete: true }),
};

/** Skep comes first. */
export const clients = [skep, aria2, libtorrent, qbittorrent];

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
  const script = join(import.meta.dirname, '../libtorrent_peer.py');
  return spawn(PYTHON, [script, torrent, directory, String(port), String(peerPort)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

function startQbittorrent(job: Job, { endsWhenComplete }: { endsWhenComplete: boolean }): ChildProcess {
  const pidFile = join(job.stateDirectory, 'pid');
  const settings = String.raw`[LegalNotice]
Accepted=true
[Meta]
MigrationVersion=4
[Network]
PortForwardingEnabled=false
[AutoRun]
enabled=${endsWhenComplete}
program=pkill -9 -F ${pidFile}
[BitTorrent]
Session\InterfaceAddress=${HOST}
Session\Port=${job.port}
Session\BTProtocol=TCP
Session\Encryption=2
Session\DHTEnabled=false
Session\LSDEnabled=false
Session\MultiConnectionsPerIp=true
Session\QueueingSystemEnabled=false
[Preferences]
Connection\ResolvePeerCountries=false
WebUI\Enabled=false
WebUI\Address=127.0.0.2
WebUI\Port=${job.port}
WebUI\UseUPnP=false
`;
  const folder = join(job.stateDirectory, 'qBittorrent/config');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'qBittorrent.conf'), settings);
  const args = [`--profile=${job.stateDirectory}`, `--save-path=${job.directory}`, job.torrent];
  const child = spawn('qbittorrent-nox', args, { stdio: 'ignore' });
  writeFileSync(pidFile, String(child.pid));
  return child;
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
