/**
 * Creates a network namespace for other clients, connected to ours by a veth pair. It is needed because
 * Transmission rejects peers in 127.0.0.0/8. No packet leaves the machine. Without root or iproute2, the
 * tests use loopback instead.
 */
import { execFileSync, spawnSync } from 'node:child_process';

export interface TestNetwork {
  /** Address that Skep listens on. */
  readonly host: string;
  /** Address that the other clients listen on. */
  readonly clientHost: string;
  /** Command prefix that runs a client in the namespace. */
  readonly commandPrefix: readonly string[];
  readonly isLoopback: boolean;
  close(): void;
}

const ip = (...args: string[]) =>
  execFileSync('ip', args, { stdio: ['ignore', 'pipe', 'ignore'], encoding: 'utf8' });

/** Also deletes namespaces left behind by killed test runs. */
export function openTestNetwork(): TestNetwork {
  if (process.getuid?.() !== 0 || spawnSync('ip', ['netns', 'list']).status !== 0) return loopback;
  for (const name of ip('netns', 'list').match(/skep-\d+/g) ?? []) {
    if (!isAlive(Number(name.slice('skep-'.length)))) ip('netns', 'del', name);
  }
  const name = `skep-${process.pid}`;
  const inside = `skep${process.pid}i`;
  // Derive a /30 in 10.213.0.0/16 from the pid, so that concurrent runs use different subnets.
  const subnet = `10.213.${(process.pid >> 6) & 255}`;
  const first = (process.pid & 63) * 4;
  const [host, clientHost] = [`${subnet}.${first + 1}`, `${subnet}.${first + 2}`];
  const within = (...args: string[]) => ip('-n', name, ...args);
  ip('netns', 'add', name);
  try {
    ip('link', 'add', `skep${process.pid}`, 'type', 'veth', 'peer', 'name', inside, 'netns', name);
    ip('address', 'add', `${host}/30`, 'dev', `skep${process.pid}`);
    ip('link', 'set', `skep${process.pid}`, 'up');
    within('address', 'add', `${clientHost}/30`, 'dev', inside);
    within('link', 'set', inside, 'up');
    within('link', 'set', 'lo', 'up');
  } catch {
    ip('netns', 'del', name);
    return loopback;
  }
  return {
    host,
    clientHost,
    commandPrefix: ['ip', 'netns', 'exec', name],
    isLoopback: false,
    close: () => ip('netns', 'del', name),
  };
}

const loopback: TestNetwork = {
  host: '127.0.0.1',
  clientHost: '127.0.0.1',
  commandPrefix: [],
  isLoopback: true,
  close: () => undefined,
};

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
