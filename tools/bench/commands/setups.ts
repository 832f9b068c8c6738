/** The clusters of the benchmark `commands`, and the stopwatch that all its interfaces share. */
import { setTimeout } from 'node:timers/promises';
import { median } from '../measure.ts';

export const CLUSTER = 'bench';
export const GROUP = 'db';
/** The node on which the benchmark runs `logs`, `exec`, `cp` and `nodes stop`. */
export const NODE = `${GROUP}-1`;
/** `cp` copies this small file from the node. */
export const COPIED_FILE = '/etc/passwd';
const POLL_MS = 20;
const TIMEOUT_MS = 120_000;

/** Starts a member of etcd. Docker Compose sets the same variables as Skep. */
export const ETCD_COMMAND = `for peer in $SKEP_PEERS; do members="$members\${members:+,}$peer=http://$peer:2380"; done
exec etcd --name $SKEP_ADDRESS --data-dir $SKEP_DATA/etcd --initial-cluster $members \\
  --listen-peer-urls http://$SKEP_ADDRESS:2380 --initial-advertise-peer-urls http://$SKEP_ADDRESS:2380 \\
  --listen-client-urls http://$SKEP_ADDRESS:2379 --advertise-client-urls http://$SKEP_ADDRESS:2379`;

export const etcdGroup = { count: 3, command: ETCD_COMMAND, ready: { http: ':2379/health' } };
export const idleGroup = (count: number) => ({ count, command: ['sleep', '3600'], maxUnavailable: '50%' });

/** The cluster file. The change of one field is another `version`. The default of `minReady` would hide Skep's own time. */
export const specOf = (group: object, version: number) => ({
  name: CLUSTER,
  groups: { [GROUP]: { ...group, minReady: '1s', env: { VERSION: String(version) } } },
});

/** Milliseconds, by the name of the operation. */
export type Times = Record<string, number>;

export class Stopwatch {
  readonly times: Times = {};
  readonly #rounds: number;

  constructor(rounds: number) {
    this.#rounds = rounds;
  }

  /** Times an operation that changes the cluster. */
  async once(name: string, operation: () => unknown): Promise<void> {
    this.times[name] = await timeOf(operation);
  }

  /** Records the median time of an operation that can be repeated. A first round fills the caches. */
  async repeat(name: string, operation: () => unknown): Promise<void> {
    await operation();
    const times: number[] = [];
    while (times.length < this.#rounds) times.push(await timeOf(operation));
    this.times[name] = median(times);
  }
}

async function timeOf(operation: () => unknown): Promise<number> {
  const startMs = performance.now();
  await operation();
  return performance.now() - startMs;
}

export async function waitUntil(isDone: () => Promise<boolean>, everyMs = POLL_MS): Promise<void> {
  const giveUpAtMs = performance.now() + TIMEOUT_MS;
  while (!(await isDone())) {
    if (performance.now() > giveUpAtMs) throw new Error(`Timed out while waiting for ${isDone}`);
    await setTimeout(everyMs);
  }
}
