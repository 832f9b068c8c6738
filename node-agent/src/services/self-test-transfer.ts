/**
 * The transfer check of a self-test: the node seeds a small torrent and downloads its partner's torrent.
 *
 * Both nodes derive both torrents from the test id and the machine names, so they exchange no metadata. The
 * torrents are private (BEP 27), which disables the DHT and peer exchange for them.
 */
import { formatMachineId, type MachineId } from '@skep/contract/cluster/identity';
import type { Address, Host } from '@skep/host';
import { concatBytes, equalBytes } from '@skep/host/bytes';
import type { Node, Torrent } from '@skep/p2p-core';
import { createMetainfo, type Metainfo } from '@skep/p2p-core/metainfo';
import { type Trial, TrialFailure } from '../basics/trial.ts';

/** The content has five full pieces and one partial piece. */
const PIECE_LENGTH = 16_384;
const CONTENT_BYTES = 5 * PIECE_LENGTH + 1_234;

export interface TestTransferOptions {
  /** The self-test's id. */
  readonly id: string;
  readonly self: MachineId;
  /** The transfer writes only inside this directory. */
  readonly directory: string;
}

export interface Partner {
  readonly machine: MachineId;
  readonly address: Address;
}

export class TestTransfer {
  readonly #host: Host;
  readonly #node: Node;
  readonly #options: TestTransferOptions;
  readonly #content: Uint8Array;
  #seed: Torrent | undefined;
  /** Operations that `close` waits for. They can continue briefly after their trial is aborted. */
  #pending: Promise<unknown>[] = [];

  constructor(components: { host: Host; node: Node }, options: TestTransferOptions) {
    this.#host = components.host;
    this.#node = components.node;
    this.#options = options;
    this.#content = contentOf(components.host, options.id);
  }

  /** Seeds this node's torrent until `close`. Rejects with HostError if the content cannot be written. */
  seed(): Promise<void> {
    return this.#track(this.#begin());
  }

  /** Downloads and verifies the partner's torrent. Call this after `seed` has resolved. */
  fetch(partner: Partner, trial: Trial): Promise<string> {
    return this.#track(this.#fetch(partner, trial));
  }

  /** Stops seeding. The caller must remove the directory. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#pending);
    if (this.#seed !== undefined) await this.#node.remove(this.#seed);
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#pending.push(work);
    return work;
  }

  async #begin(): Promise<void> {
    const { directory, self } = this.#options;
    await this.#host.files.writeAtomic(this.#seedPath, this.#content);
    this.#seed = await this.#node.add({
      metainfo: await this.#metainfoOf(self),
      contentRoot: `${directory}/seed`,
      stateDirectory: `${directory}/state`,
      mode: 'seed',
    });
  }

  async #fetch({ machine, address }: Partner, trial: Trial): Promise<string> {
    const { clock, files } = this.#host;
    const { directory } = this.#options;
    const name = formatMachineId(machine);
    const contentRoot = `${directory}/fetched`;
    const sinceMs = clock.now();
    trial.awaits(`${name} to upload its test torrent`);
    const torrent = await this.#node.add({
      metainfo: await this.#metainfoOf(machine),
      contentRoot,
      stateDirectory: `${directory}/state`,
      mode: 'download',
      overwrite: true,
      peers: [address],
    });
    try {
      await trial.unlessAborted(torrent.waitFor('seeding'));
      const fetched = await files.read(`${contentRoot}/${torrentName(machine)}`, CONTENT_BYTES);
      if (!equalBytes(fetched, this.#content))
        throw new TrialFailure(`The data from ${name} differs from the expected content.`);
      const { pieceCount } = torrent.info!;
      return `${pieceCount} pieces downloaded from ${name} and verified in ${Math.round(clock.now() - sinceMs)} ms.`;
    } finally {
      await this.#node.remove(torrent);
    }
  }

  get #seedPath(): string {
    return `${this.#options.directory}/seed/${torrentName(this.#options.self)}`;
  }

  /** All machines use the same content. Different names make the infohashes differ. */
  #metainfoOf(machine: MachineId): Promise<Metainfo> {
    return createMetainfo(this.#host, this.#seedPath, {
      name: torrentName(machine),
      pieceLength: PIECE_LENGTH,
      private: true,
    });
  }
}

function torrentName({ slot, generation }: MachineId): string {
  return `self-test-${slot}-${generation}`;
}

/** Derives pseudo-random content from the test id. */
function contentOf({ compute }: Host, id: string): Uint8Array {
  const encoder = new TextEncoder();
  const blocks = Array.from({ length: Math.ceil(CONTENT_BYTES / 32) }, (_, index) =>
    compute.hash('sha256', encoder.encode(`${id}/${index}`)),
  );
  return concatBytes(blocks).slice(0, CONTENT_BYTES);
}
