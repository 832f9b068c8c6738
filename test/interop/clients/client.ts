/** Common interface and helpers for running other BitTorrent clients as child processes. */
import { type ChildProcess, type StdioOptions, spawn, spawnSync } from 'node:child_process';
import { connect } from 'node:net';

export interface ClientJob {
  /** Path of a .torrent file, or a magnet link. */
  readonly torrent: string;
  /** Directory to download to or seed from. */
  readonly directory: string;
  /** Directory for the client's settings and state. */
  readonly stateDirectory: string;
  /** Command prefix that runs the client in the network namespace of `host`. */
  readonly commandPrefix: readonly string[];
  /** Address to listen on. */
  readonly host: string;
  readonly port: number;
  /** DHT bootstrap node. If omitted, the client's DHT is disabled. */
  readonly dhtNode?: { readonly host: string; readonly port: number };
  /** Find peers by multicast (BEP 14). Only libtorrent does this. @default false */
  readonly localDiscovery?: boolean;
  /** aria2 uses UDP trackers only if its DHT is enabled. @default false */
  readonly hasUdpTracker?: boolean;
  /** `require` accepts only streams that are fully encrypted. @default the client's own default */
  readonly encryption?: 'require';
  /**
   * The only kind of peer connection to use. Transmission cannot disable TCP: with `utp`, it tries uTP first.
   * aria2 has only TCP. @default both for libtorrent, TCP for the others
   */
  readonly transport?: 'tcp' | 'utp';
}

export interface RunningClient {
  /** Resolves when the client has verified all content. Rejects if the client exits first. */
  readonly complete: Promise<void>;
  stop(): Promise<void>;
}

export interface Client {
  readonly name: string;
  /** Whether the client creates zero-length files. */
  readonly createsEmptyFiles: boolean;
  /** Whether the client accepts peers in 127.0.0.0/8. */
  readonly acceptsLoopback: boolean;
  isInstalled(): boolean;
  start(job: ClientJob): Promise<RunningClient>;
}

export function isRunnable(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0;
}

/** Starts a program on the clients' side of the test network. */
export function spawnClient(
  job: ClientJob,
  program: string,
  args: string[],
  stdio: StdioOptions,
): ChildProcess {
  const [command, ...rest] = [...job.commandPrefix, program, ...args];
  return spawn(command!, rest, { stdio });
}

/** Polls until the port accepts connections. */
export async function waitForPort(host: string, port: number): Promise<void> {
  for (;;) {
    const socket = connect(port, host);
    const isUp = await new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    });
    socket.destroy();
    if (isUp) return;
    await pause(50);
  }
}

/** Polls a client until it is complete. A failed poll means that the client is not up yet. */
export function watchUntil(child: ChildProcess, isComplete: () => Promise<boolean>): RunningClient {
  const complete = (async () => {
    while (child.exitCode === null && child.signalCode === null) {
      if (await isComplete().catch(() => false)) return;
      await pause(100);
    }
    throw new Error(`${child.spawnargs.join(' ')} exited with ${child.exitCode ?? child.signalCode}`);
  })();
  complete.catch(() => {});
  return { complete, stop: () => killAndWait(child) };
}

export async function killAndWait(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exit;
}

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
