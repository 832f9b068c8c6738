/**
 * Stores a generation's vote on disk, so that it cannot vote twice in one term after a crash.
 *
 * A marker directory is created before the first vote is written. The record is lost if it fails its
 * checksum, or if it is missing while the marker exists. The generation must then never vote again.
 *
 * The store also counts process starts, so that datagram sequence numbers keep increasing after a restart.
 */
import { type Host, HostError } from '@skep/host';
import { SerialQueue } from '@skep/host/timing';
import {
  type BencodeDict,
  bytesOf,
  decodeBencode,
  dictOf,
  encodeBencode,
  integerOf,
  textOf,
} from '../../wire/bencode.ts';
import { isCount } from '../configuration.ts';
import type { MemberId } from '../member.ts';
import type { VoteRecord } from './ballot.ts';

const DIGEST_BYTES = 32;
const MAX_FILE_BYTES = 1_024;

export class VoteStore {
  readonly #host: Pick<Host, 'files' | 'compute'>;
  readonly #path: string;
  readonly #markerPath: string;
  readonly #writes = new SerialQueue();

  /** Stores its files in `<stateDirectory>/ring`. Their names include the slot and generation. */
  constructor(host: Pick<Host, 'files' | 'compute'>, options: { stateDirectory: string; self: MemberId }) {
    const { slot, generation } = options.self;
    this.#host = host;
    this.#path = `${options.stateDirectory}/ring/vote-${encodeURIComponent(slot)}-${generation}`;
    this.#markerPath = `${this.#path}.given`;
  }

  /** Returns the most recent vote, undefined if there never was one, or `lost` if it cannot be read. */
  async load(): Promise<VoteRecord | undefined | 'lost'> {
    try {
      return this.#parse(await this.#host.files.read(this.#path, MAX_FILE_BYTES)) ?? 'lost';
    } catch (error) {
      if (!(error instanceof HostError) || error.code !== 'not-found') return 'lost';
      const marker = await this.#host.files.stat(this.#markerPath);
      return marker === undefined ? undefined : 'lost';
    }
  }

  /**
   * Increments and returns this generation's start count. If the count is lost, other members drop this
   * node's datagrams as replays, declare it dead and redeploy it.
   */
  async countStart(): Promise<number> {
    const path = `${this.#path}.starts`;
    const before = await this.#host.files.read(path, MAX_FILE_BYTES).catch(() => undefined);
    const count = before === undefined ? 0 : Number(new TextDecoder().decode(before));
    const starts = Number.isSafeInteger(count) ? count + 1 : 1;
    // Keep running if the disk is full. Only the count of the next start would be wrong.
    await this.#host.files.writeAtomic(path, new TextEncoder().encode(String(starts))).catch(() => {});
    return starts;
  }

  /** Resolves once the record would survive a power loss. Writes run in call order. */
  save(record: VoteRecord): Promise<void> {
    return this.#writes.run(async () => {
      await this.#host.files.makeDirectory(this.#markerPath);
      await this.#host.files.writeAtomic(this.#path, this.#format(record));
    });
  }

  /** Resolves once all pending writes have finished. */
  settled(): Promise<void> {
    return this.#writes.idle;
  }

  #format({ term, votedFor }: VoteRecord): Uint8Array {
    const vote = votedFor === undefined ? {} : { generation: votedFor.generation, slot: votedFor.slot };
    const body = encodeBencode({ ...vote, term });
    const bytes = new Uint8Array(DIGEST_BYTES + body.length);
    bytes.set(this.#host.compute.hash('sha256', body));
    bytes.set(body, DIGEST_BYTES);
    return bytes;
  }

  #parse(bytes: Uint8Array): VoteRecord | undefined {
    const body = bytes.subarray(DIGEST_BYTES);
    const digest = this.#host.compute.hash('sha256', body);
    if (bytes.length <= DIGEST_BYTES || !digest.every((byte, index) => byte === bytes[index]))
      return undefined;
    let fields: BencodeDict | undefined;
    try {
      fields = dictOf(decodeBencode(body).value);
    } catch {
      return undefined;
    }
    const term = integerOf(fields?.get('term'));
    if (term === undefined || !isCount(term)) return undefined;
    const slot = bytesOf(fields?.get('slot')) === undefined ? undefined : textOf(fields?.get('slot'));
    const generation = integerOf(fields?.get('generation'));
    if (slot === undefined || generation === undefined) return { term, votedFor: undefined };
    return { term, votedFor: { slot, generation } };
  }
}
