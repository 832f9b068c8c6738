/** The saved torrents and settings of a seedbox. Each torrent has its own folder, so a change rewrites one small file. */
import { type DownloadSettings, type PieceMap, SeedboxSettings, type TorrentHolding } from '@skep/contract';
import { type Host, HostError } from '@skep/host';
import { KeyedQueue, mapLimit } from '@skep/host/timing';
import { encodeMetainfo, type Metainfo, parseMetainfo } from '@skep/p2p-core/metainfo';

export interface Entry {
  readonly infoHash: string;
  /** Higher for a torrent that was added later. */
  readonly position: number;
  magnet: string;
  contentRoot: string;
  /** Whether the torrent was added to share existing content, or to download it. */
  readonly mode: 'seed' | 'download';
  /** The content has been complete. The seedbox then only reads it, until the user asks for another download. */
  isFinished: boolean;
  settings: DownloadSettings;
  /** False until a magnet link's metadata has been saved as a .torrent file. */
  hasMetainfo: boolean;
  /** The state when the torrent was added, finished or last stopped. */
  last: { readonly holding: TorrentHolding; readonly pieces: PieceMap };
}

const MAX_SAVED_BYTES = 100_000_000;
const PARALLEL_READS = 16;

/** Methods reject with HostError if the disk fails. */
export class SavedList {
  /** By infohash, oldest first. */
  readonly entries = new Map<string, Entry>();
  settings: SeedboxSettings;
  /** The version of each watched file that was tried, by path. It keeps removed torrents from returning. */
  watched: Record<string, string> = {};
  nextPosition = 0;
  readonly #host: Host;
  readonly #directory: string;
  readonly #writes = new KeyedQueue();

  constructor(host: Host, directory: string, defaultFolder: string) {
    this.#host = host;
    this.#directory = directory;
    this.settings = SeedboxSettings.parse({ folder: defaultFolder });
  }

  /** Skips a torrent whose entry cannot be read, and passes the reason to `onError`. */
  async load(onError: (message: string) => void): Promise<void> {
    Object.assign(this, await this.#read(`${this.#directory}/settings.json`));
    const folders = await this.#host.files.list(`${this.#directory}/torrents`).catch(unlessMissing);
    const entries = await mapLimit(folders ?? [], PARALLEL_READS, ({ name }) =>
      this.#read<Entry>(`${this.folderOf(name)}/entry.json`).catch((error: Error) =>
        onError(`Skipped the torrent ${name}: ${error.message}. Add it again.`),
      ),
    );
    for (const entry of entries
      .filter((each) => each !== undefined)
      .sort((a, b) => a.position - b.position)) {
      this.entries.set(entry.infoHash, entry);
      this.nextPosition = entry.position + 1;
    }
  }

  saveSettings(): Promise<void> {
    return this.#write(`${this.#directory}/settings.json`, {
      settings: this.settings,
      watched: this.watched,
    });
  }

  async save(entry: Entry): Promise<void> {
    await this.#write(`${this.folderOf(entry.infoHash)}/entry.json`, entry);
    this.entries.set(entry.infoHash, entry);
  }

  /** Leaves the rest of the torrent's folder, which a running torrent still uses. */
  async delete(infoHash: string): Promise<void> {
    await this.#host.files.remove(`${this.folderOf(infoHash)}/entry.json`);
    this.entries.delete(infoHash);
  }

  async metainfo({ infoHash, hasMetainfo }: Entry): Promise<Metainfo | undefined> {
    const { compute, files } = this.#host;
    if (!hasMetainfo) return undefined;
    return parseMetainfo(
      compute,
      await files.read(`${this.folderOf(infoHash)}/saved.torrent`, MAX_SAVED_BYTES),
    );
  }

  /** Save the entry afterwards. */
  async saveMetainfo(entry: Entry, metainfo: Omit<Metainfo, 'warnings'>): Promise<void> {
    await this.#host.files.writeAtomic(
      `${this.folderOf(entry.infoHash)}/saved.torrent`,
      encodeMetainfo(metainfo),
    );
    entry.hasMetainfo = true;
  }

  /** Holds a torrent's entry, its .torrent file and its resume state. */
  folderOf(infoHash: string): string {
    return `${this.#directory}/torrents/${infoHash}`;
  }

  async #read<T>(path: string): Promise<T | undefined> {
    const bytes = await this.#host.files.read(path, MAX_SAVED_BYTES).catch(unlessMissing);
    return bytes && JSON.parse(new TextDecoder().decode(bytes));
  }

  #write(path: string, value: object): Promise<void> {
    const bytes = new TextEncoder().encode(JSON.stringify(value));
    return this.#writes.run(path, () => this.#host.files.writeAtomic(path, bytes));
  }
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof HostError && error.code === 'not-found')) throw error;
}
