/** The saved torrents and settings of a seedbox. Each torrent has its own folder, so a change rewrites one small file. */
import {
  DownloadSettings,
  type Format,
  InfoHash,
  PieceMap,
  parseStored,
  SeedboxSettings,
  TorrentHolding,
} from '@skep/contract';
import { type Host, HostError } from '@skep/host';
import { KeyedQueue, mapLimit } from '@skep/host/timing';
import { encodeMetainfo, type Metainfo, parseMetainfo } from '@skep/p2p-core/metainfo';
import * as z from 'zod';

/** The fields of a later release stay in the entry, and so are saved again. */
const Entry = z.looseObject({
  infoHash: InfoHash,
  /** Higher for a torrent that was added later. */
  position: z.int(),
  magnet: z.string(),
  contentRoot: z.string(),
  /** Whether the torrent was added to share existing content, or to download it. */
  mode: z.enum(['seed', 'download']),
  /** The content has been complete. The seedbox then only reads it, until the user asks for another download. */
  isFinished: z.boolean(),
  settings: DownloadSettings,
  /** False until a magnet link's metadata has been saved as a .torrent file. */
  hasMetainfo: z.boolean(),
  /** The state when the torrent was added, finished or last stopped. */
  last: z.object({ holding: TorrentHolding, pieces: PieceMap }),
});
export type Entry = z.infer<typeof Entry>;

const entryFormat = {
  schema: Entry,
  remedy: 'Delete it, and add the torrent again. The seedbox then finds its content.',
};
const settingsFormat = {
  schema: z.looseObject({ settings: SeedboxSettings, watched: z.record(z.string(), z.string()) }),
  remedy: 'Delete it, and choose your settings again. The torrents stay.',
};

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
  /** The fields that a later release has added to `settings.json`. */
  #unknownFields: object = {};

  constructor(host: Host, directory: string, defaultFolder: string) {
    this.#host = host;
    this.#directory = directory;
    this.settings = SeedboxSettings.parse({ folder: defaultFolder });
  }

  /** Rejects with `UnreadableData`. */
  async load(): Promise<void> {
    const saved = await this.#read(`${this.#directory}/settings.json`, settingsFormat);
    if (saved !== undefined)
      ({ settings: this.settings, watched: this.watched, ...this.#unknownFields } = saved);
    const folders = await this.#host.files.list(`${this.#directory}/torrents`).catch(unlessMissing);
    const entries = await mapLimit(folders ?? [], PARALLEL_READS, ({ name }) =>
      this.#read(`${this.folderOf(name)}/entry.json`, entryFormat),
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
      ...this.#unknownFields,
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

  async #read<T>(path: string, format: Format<T>): Promise<T | undefined> {
    const bytes = await this.#host.files.read(path, MAX_SAVED_BYTES).catch(unlessMissing);
    return bytes && parseStored(format, new TextDecoder().decode(bytes), path);
  }

  #write(path: string, value: object): Promise<void> {
    const bytes = new TextEncoder().encode(JSON.stringify(value));
    return this.#writes.run(path, () => this.#host.files.writeAtomic(path, bytes));
  }
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof HostError && error.code === 'not-found')) throw error;
}
