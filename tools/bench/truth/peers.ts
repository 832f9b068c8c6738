/** Runs a swarm of real processes in the test network from lab.ts. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Lab } from './lab.ts';

/**
 * By default, libtorrent queues 3 s of requests. In a small swarm, many leeches then request the same pieces
 * from the seed. `libtorrent-1s` queues 1 s, about as much as Skep.
 */
export type Client = 'skep' | 'libtorrent' | 'libtorrent-1s';

export interface Swarm {
  /** Machine 0 seeds, the others leech. */
  readonly clients: readonly Client[];
  /** Has one numbered subdirectory per machine. Subdirectory 0 holds the content. */
  readonly directory: string;
  readonly torrentPath: string;
}

// The libtorrent module is installed for Debian's Python, which may not be first in PATH.
const libtorrent = ['/usr/bin/python3', join(import.meta.dirname, 'libtorrent_peer.py')];

const programs: Record<Client, readonly string[]> = {
  skep: [process.execPath, join(import.meta.dirname, 'skep_peer.ts')],
  libtorrent: [...libtorrent, '3'],
  'libtorrent-1s': [...libtorrent, '1'],
};

interface Peer {
  readonly child: ChildProcess;
  readonly lines: AsyncIterator<string>;
}

/** Starts all leeches together and returns their download times in seconds. */
export async function runSwarm(lab: Lab, { clients, directory, torrentPath }: Swarm): Promise<number[]> {
  const peers: Peer[] = clients.map((client, machine) => {
    const peerDirectory = join(directory, String(machine));
    mkdirSync(peerDirectory, { recursive: true });
    // Connect only to lower-numbered machines, so that each pair has one connection.
    const others = Array.from({ length: machine }, (_, other) => lab.addressOf(other));
    const [program, ...args] = [
      ...lab.enter(machine),
      ...programs[client],
      torrentPath,
      peerDirectory,
      lab.addressOf(machine),
      ...others,
    ] as [string, ...string[]];
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    return { child, lines: createInterface(child.stdout!)[Symbol.asyncIterator]() };
  });
  try {
    for (const { lines } of peers) await expectLine(lines, /^ready$/);
    for (const { child } of peers) child.stdin!.write('begin\n');
    const seconds: number[] = [];
    for (const { lines } of peers) seconds.push(Number((await expectLine(lines, /^complete ([\d.]+)$/))[1]));
    return seconds.slice(1);
  } finally {
    for (const { child } of peers) {
      child.stdin!.end();
      if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
    }
  }
}

async function expectLine(lines: AsyncIterator<string>, pattern: RegExp): Promise<RegExpExecArray> {
  const { value, done } = await lines.next();
  const match = done === true ? null : pattern.exec(value);
  if (match === null) throw new Error(`expected ${pattern}, but a peer printed ${JSON.stringify(value)}`);
  return match;
}
