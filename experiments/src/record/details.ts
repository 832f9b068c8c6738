/** Adds pieces and links to some of a run's samples, so that a replay can show them. */
import {
  isTorrentPeer,
  type Link,
  MAX_DETAILED_TORRENTS,
  type NodePieces,
  type RunSample,
} from '@skep/contract';
import { MAX_PICTURED_PEERS } from '@skep/contract/cluster/detail-limits';
import { packDetail } from '@skep/contract/study/recorded-detail';

interface SwarmDetail {
  readonly pieces: readonly NodePieces[];
  readonly links: readonly Link[];
}
export type ReadDetail = (infoHash: string) => Promise<SwarmDetail>;

/** Budget for a torrent's details. A sample has about 300 bytes, so details make a bundle about a fifth larger. */
const FIRST_BYTES = 5_000;
const BYTES_PER_SAMPLE = 60;

interface Watch {
  /** The bytes that details may still take. One reading can overdraw it, and the next one then comes later. */
  allowance: number;
  /** A summary of the torrent's samples, now and at the last reading. If they are equal, the swarm is at rest. */
  activity: string;
  readActivity?: string;
  isReading?: boolean;
  unsaved?: SwarmDetail | undefined;
}

export class DetailRecorder {
  readonly #read: ReadDetail;
  readonly #watches = new Map<string, Watch>();
  #isTooLarge = false;

  constructor(read: ReadDetail) {
    this.#read = read;
  }

  /** Starts the readings that are due. The first one takes seconds on real nodes, so no sample waits for it. */
  request(): void {
    for (const [infoHash, watch] of this.#watches) {
      if (this.#isTooLarge || watch.isReading || watch.allowance <= 0) continue;
      const { activity } = watch;
      if (activity === watch.readActivity) continue;
      watch.isReading = true;
      this.#read(infoHash).then(
        (unsaved) => Object.assign(watch, { unsaved, readActivity: activity, isReading: false }),
        // No result depends on the details, so a failure only leaves a gap.
        () => Object.assign(watch, { isReading: false }),
      );
    }
  }

  /** Adds the details that have arrived to the samples of one time. */
  addTo(samples: readonly RunSample[]): void {
    const peers = samples.filter(({ slot }) => isTorrentPeer(slot));
    this.#isTooLarge = peers.length > MAX_PICTURED_PEERS;
    const holdings = peers.flatMap(({ slot, state, torrents }) =>
      state === 'serving' ? torrents.map((torrent) => ({ slot, torrent })) : [],
    );
    for (const [infoHash, holders] of Map.groupBy(holdings, ({ torrent }) => torrent.infoHash)) {
      if (!this.#watches.has(infoHash) && this.#watches.size === MAX_DETAILED_TORRENTS) continue;
      const watch: Watch = this.#watches.get(infoHash) ?? { allowance: FIRST_BYTES, activity: '' };
      this.#watches.set(infoHash, watch);
      watch.allowance += holders.length * BYTES_PER_SAMPLE;
      watch.activity = holders.map(({ torrent }) => `${torrent.haveBytes} ${torrent.downloadRate}`).join();
      const maps = new Map(watch.unsaved?.pieces.map((each) => [each.slot, each]));
      // A sender's queue has its links already.
      const others = watch.unsaved?.links.filter(({ from = '' }) => !maps.get(from)?.queue) ?? [];
      const links = Map.groupBy(others, ({ to }) => to);
      watch.unsaved = undefined;
      for (const { slot, torrent } of holders.filter((each) => maps.has(each.slot))) {
        torrent.detail = packDetail(maps.get(slot)!, links.get(slot) ?? []);
        watch.allowance -= `,"detail":${JSON.stringify(torrent.detail)}`.length;
      }
    }
  }
}
