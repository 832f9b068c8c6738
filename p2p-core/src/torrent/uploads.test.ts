import { expect, test } from 'vitest';
import type { Clock, OutgoingBlock, Random } from '../host/host.ts';
import type { TorrentInfo } from '../metainfo/index.ts';
import { Bitfield } from './bitfield.ts';
import { Peer, type PeerSwarm } from './peer.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { Picker } from './picker.ts';
import type { PieceStore } from './piece-store.ts';
import { RateLimit } from './rate.ts';
import { Uploads } from './uploads.ts';

test('postpones a request during rehashing if the peer lacks the fast extension', () => {
  let isHashed = false;
  const store = { have: Bitfield.full(1), serves: () => isHashed } as unknown as PieceStore;
  const uploads = new Uploads({
    onSent() {},
    clock: { now: () => 0 } as Clock,
    info: { pieceCount: 1, pieceLength: 16_384, length: 16_384 } as TorrentInfo,
    store,
    limit: new RateLimit(),
    random: {} as Random,
    picker: {} as Picker<Peer>,
    suggests: false,
  });
  const sent: OutgoingBlock[] = [];
  const tcp = {
    queuedBytes: 0,
    highWaterBytes: 1,
    sendBlocks: (_: unknown, blocks: OutgoingBlock[]) => sent.push(...blocks),
  };
  const connection = { isFast: false, isClosed: false, tcp, send: () => {} };
  const peer = new Peer({} as PeerSwarm, connection as unknown as PeerConnection, 0);
  uploads.unchoke(peer);
  uploads.request(peer, { index: 0, begin: 0, length: 16_384 });
  uploads.tick();
  expect(sent).toEqual([]);
  isHashed = true;
  uploads.tick();
  expect(sent).toHaveLength(1);
});
