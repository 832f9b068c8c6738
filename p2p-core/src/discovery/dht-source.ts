/** Uses the DHT as a peer source for a torrent: announces our peer and searches for others. */
import type { PeerSourceKind } from '../torrent/peers/peer-source.ts';
import type { Dht } from './dht/index.ts';

/** A search that finds fewer peers than this is repeated sooner. */
const WANTED_PEERS = 30;

export function dhtSource(dht: Dht): PeerSourceKind {
  return {
    isPublic: true,
    start: (feed) => {
      const cancelSearch = dht.findPeers(feed.infoHash, (peers) => feed.onPeers(peers), undefined, {
        wantedPeers: WANTED_PEERS,
      });
      const cancelAnnouncement = dht.announce(
        feed.infoHash,
        feed.listenPort,
        undefined,
        () => feed.totals().leftBytes === 0,
      );
      return {
        completed: () => {},
        stop: async () => {
          cancelSearch();
          cancelAnnouncement();
        },
      };
    },
  };
}
