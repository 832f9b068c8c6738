/**
 * Tracks the download progress that each generation of a slot reports, to detect verified data that is
 * downloaded again.
 *
 * Surplus bytes are received but not verified: incomplete pieces, and pieces waiting for the disk. A kill
 * loses them all. On a busy disk that can be most of the content, so the limit on surplus bytes does not
 * apply to killed machines.
 */
import type { NodeView, TorrentHolding } from '@skep/contract';

/**
 * Allowance for duplicates in endgame mode, where the last blocks are requested from two peers. Data already
 * in a socket arrives despite the cancel message: about 1 MiB from each of the four other peers.
 */
const MAX_ENDGAME_BYTES = 4 * 1024 * 1024;

interface Progress {
  readonly generation: number;
  readonly first: TorrentHolding;
  last: TorrentHolding;
}

export class DownloadLedger {
  readonly #infoHash: string;
  readonly #history: ReadonlyMap<string, Progress[]>;

  constructor(infoHash: string, slots: readonly string[]) {
    this.#infoHash = infoHash;
    this.#history = new Map(slots.map((slot) => [slot, []]));
  }

  note(node: NodeView): void {
    const history = this.#history.get(node.slot);
    const holding = node.torrents.find((torrent) => torrent.infoHash === this.#infoHash);
    // In other states, the node may not have checked its existing data yet.
    if (holding === undefined || (holding.state !== 'downloading' && holding.state !== 'seeding')) return;
    const progress = history?.at(-1);
    if (progress?.generation === node.generation) progress.last = holding;
    else history?.push({ generation: node.generation, first: holding, last: holding });
  }

  /** Returns one message per violation. `length` is the content size in bytes. */
  violations(length: number): string[] {
    return [...this.#history].flatMap(([slot, history]) => {
      const found: string[] = [];
      if (history.at(-1)?.last.haveBytes !== length) found.push(`${slot} never reported a complete download`);
      for (const [index, progress] of history.entries()) {
        const name = `${slot}@${progress.generation}`;
        const before = history[index - 1];
        if (before !== undefined && progress.first.haveBytes < before.last.haveBytes) {
          found.push(
            `${name} started with ${progress.first.haveBytes} bytes, but its predecessor had ${before.last.haveBytes}`,
          );
        }
        const { wastedBytes } = progress.last;
        if (wastedBytes > MAX_ENDGAME_BYTES) found.push(`${name} wasted ${wastedBytes} bytes`);
        const wasKilled = index < history.length - 1;
        const surplus = surplusOf(progress);
        if (!wasKilled && surplus > MAX_ENDGAME_BYTES)
          found.push(`${name} received ${surplus} bytes more than it verified`);
      }
      return found;
    });
  }

  /** Returns the largest surplus among killed machines, and among machines that finished. */
  worst(): { killed: number; finished: number } {
    const all = [...this.#history.values()];
    const maxSurplus = (history: readonly Progress[]) => Math.max(0, ...history.map(surplusOf));
    return {
      killed: maxSurplus(all.flatMap((history) => history.slice(0, -1))),
      finished: maxSurplus(all.flatMap((history) => history.slice(-1))),
    };
  }
}

/** Bytes received but not verified between a machine's first and last report. */
function surplusOf({ first, last }: Progress): number {
  const received = ({ downloadedBytes, wastedBytes }: TorrentHolding) => downloadedBytes + wastedBytes;
  return received(last) - received(first) - (last.haveBytes - first.haveBytes);
}
