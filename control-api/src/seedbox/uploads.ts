/** Files that arrive in parts. Each has its own folder until it is shared or expires. */
import type { Host, Timer } from '@skep/host';
import { KeyedQueue } from '@skep/host/timing';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { badRequest, type ResolvedSource, refuseOnFailure, resolveContent } from './sources.ts';

/** An upload expires this long after its last part. */
const LIFETIME_MS = 3_600_000;
const SWEEP_MS = 600_000;

export class Uploads {
  readonly #host: Host;
  readonly #directory: string;
  readonly #queue = new KeyedQueue();
  #timer: Timer | undefined;

  /** Starts to delete expired uploads, including those of earlier processes. */
  constructor(host: Host, directory: string) {
    this.#host = host;
    this.#directory = directory;
    void this.#sweep();
  }

  /** Returns the length so far. Ignores bytes that it already has. Rejects with ProblemError. */
  async store(id: string, name: string, offset: number, bytes: Uint8Array): Promise<number> {
    if (/[/\\\0]|^\.\.?$/.test(name)) throw badRequest(`${name} is not a file name. Leave out the folder.`);
    const { files } = this.#host;
    const path = `${this.#directory}/${id}/${name}`;
    const append = async () => {
      if (((await this.#pathOf(id)) ?? path) !== path)
        throw badRequest(`Upload ${id} has another name. Choose a new id.`);
      const length = (await files.stat(path))?.sizeBytes ?? 0;
      if (offset > length) throw badRequest(`Upload ${id} has ${length} bytes. Continue at that offset.`);
      await files.makeDirectory(`${this.#directory}/${id}`);
      await files.append(path, bytes.subarray(length - offset));
      return Math.max(length, offset + bytes.length);
    };
    return this.#queue.run(id, () => refuseOnFailure(append));
  }

  /** Hashes an upload and passes it to `use`, which must copy the content. Then deletes the upload. */
  take<T>(id: string, use: (source: ResolvedSource) => Promise<T>): Promise<T> {
    return this.#queue.run(id, async () => {
      const path = await this.#pathOf(id);
      if (path === undefined)
        throw new ProblemError({
          code: 'not-found',
          detail: `There is no upload ${id}. Upload the file again.`,
        });
      const result = await use(await resolveContent(this.#host, path));
      await this.#host.files.remove(`${this.#directory}/${id}`);
      return result;
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #pathOf(id: string): Promise<string | undefined> {
    const [file] = await this.#host.files.list(`${this.#directory}/${id}`).catch(() => []);
    return file && `${this.#directory}/${id}/${file.name}`;
  }

  async #sweep(): Promise<void> {
    const { clock, files } = this.#host;
    this.#timer = clock.setTimer(SWEEP_MS, () => void this.#sweep());
    for (const { name: id } of await files.list(this.#directory).catch(() => [])) {
      const expire = async () => {
        const path = await this.#pathOf(id);
        const modifiedMs = (path && (await files.stat(path))?.modifiedMs) || -Infinity;
        if (clock.wallTime() - modifiedMs > LIFETIME_MS) await files.remove(`${this.#directory}/${id}`);
      };
      // The next sweep tries again.
      await this.#queue.run(id, expire).catch(() => undefined);
    }
  }
}
