/**
 * Keeps the latest stop or start on the node's disk, so that a stop outlasts the cluster and its store. The record is the name of an
 * empty file, such as `stopped-1700000000000`. A full disk still has room for that, and is a common reason for a stop.
 */
import { type DesiredState, isLater } from '@skep/contract/cluster/stops';
import type { Files } from '@skep/host';

const nameOf = ({ isStopped, atMs }: DesiredState) => `${isStopped ? 'stopped' : 'started'}-${atMs}`;

async function readAll(files: Files, directory: string): Promise<DesiredState[]> {
  return (await files.list(directory)).flatMap(({ name }) => {
    const [, word, atMs] = /^(stopped|started)-(\d{1,16})$/.exec(name) ?? [];
    return word === undefined ? [] : { isStopped: word === 'stopped', atMs: Number(atMs) };
  });
}

/** Undefined if nobody has stopped a node on this disk. Rejects with HostError. */
export async function readDesiredState(files: Files, directory: string): Promise<DesiredState | undefined> {
  return (await readAll(files, directory)).sort((one, other) => one.atMs - other.atMs).at(-1);
}

/** Once this resolves, the state survives a power cut. Rejects with HostError. */
export async function saveDesiredState(files: Files, directory: string, state: DesiredState): Promise<void> {
  await files.writeAtomic(`${directory}/${nameOf(state)}`, new Uint8Array());
  for (const other of await readAll(files, directory))
    if (isLater(state, other)) await files.remove(`${directory}/${nameOf(other)}`);
}
