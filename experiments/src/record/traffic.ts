/** Sums each slot's payload. A new machine counts from zero, so the sums cannot be read from one sample. */
import type { NodeView } from '@skep/contract';

const counters = ['uploadedBytes', 'downloadedBytes', 'wastedBytes', 'corruptBytes'] as const;
type Counters = Record<(typeof counters)[number], number>;

export class Traffic {
  /** The latest counters by machine and torrent. */
  readonly #rows = new Map<string, Counters & { readonly slot: string; readonly infoHash: string }>();

  update(nodes: readonly NodeView[]): void {
    for (const { slot, generation, torrents } of nodes) {
      for (const torrent of torrents) {
        const key = `${slot}@${generation}/${torrent.infoHash}`;
        const row = this.#rows.get(key) ?? { slot, corruptBytes: 0, ...torrent };
        for (const counter of counters) row[counter] = Math.max(row[counter], torrent[counter] ?? 0);
        this.#rows.set(key, row);
      }
    }
  }

  /** The slots that have held a torrent. */
  get slots(): string[] {
    return [...new Set([...this.#rows.values()].map(({ slot }) => slot))];
  }

  /** Total bytes of the slots and torrents that `includes` accepts. */
  total(counter: keyof Counters, includes: (slot: string, infoHash: string) => boolean = () => true): number {
    let bytes = 0;
    for (const row of this.#rows.values()) if (includes(row.slot, row.infoHash)) bytes += row[counter];
    return bytes;
  }
}
