/**
 * Keeps two downloads from writing to the same file.
 *
 * The torrents of one node compare the files that they still write. A Host lock for each file would need too many
 * descriptors, so they share one Host lock for the torrent's name, which keeps other processes out.
 */
import { type FileLock, type Host, HostError } from '@skep/host';
import { KeyedQueue } from '@skep/host/timing';
import { TorrentError } from '../status.ts';

interface Writer {
  readonly incompleteFiles: readonly string[];
}

export class WriteLocks {
  readonly #held = new Map<string, { readonly lock: FileLock; readonly writers: Set<Writer> }>();
  readonly #queue = new KeyedQueue();

  /** Locks the incomplete files of `writer`, which are at or below `name`. Rejects with TorrentError `locked`. */
  acquire(host: Host, contentRoot: string, name: string, writer: Writer): Promise<FileLock> {
    const key = `${contentRoot}/${name}`;
    return this.#queue.run(key, async () => {
      const held = this.#held.get(key) ?? {
        lock: await lockName(host, contentRoot, name),
        writers: new Set(),
      };
      const taken = new Set([...held.writers].flatMap((other) => other.incompleteFiles));
      const shared = taken.size > 0 ? writer.incompleteFiles.find((path) => taken.has(path)) : undefined;
      if (shared !== undefined) throw locked(`${contentRoot}/${shared}`);
      held.writers.add(writer);
      this.#held.set(key, held);
      const release = async () => {
        if (!held.writers.delete(writer) || held.writers.size > 0) return;
        this.#held.delete(key);
        await held.lock.release();
      };
      return { release: () => this.#queue.run(key, release) };
    });
  }
}

/** Creates the folder and locks a name in it against all other downloads. Rejects with TorrentError `locked`. */
export async function lockName({ files }: Host, folder: string, name: string): Promise<FileLock> {
  // The lock identifies the folder on disk, so the folder must exist.
  await files.makeDirectory(folder);
  return files.lock(`${folder}/${name}`).catch((error: unknown) => {
    throw error instanceof HostError && error.code === 'locked' ? locked(folder) : error;
  });
}

const locked = (path: string) =>
  new TorrentError(
    'locked',
    `Another download of the same name is writing to ${path}. Wait until it ends, or choose another folder.`,
  );
