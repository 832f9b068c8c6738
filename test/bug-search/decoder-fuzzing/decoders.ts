/** The table of all decoders of untrusted bytes in p2p-core. Add each new decoder to one of its parts. */
import { discoveryDecoders } from './discovery.ts';
import type { Decoder } from './judge.ts';
import { nodeDecoders } from './nodes.ts';
import { peerDecoders } from './peers.ts';
import { torrentDecoders } from './torrents.ts';

export const decoders: Readonly<Record<string, Decoder>> = {
  ...torrentDecoders,
  ...peerDecoders,
  ...discoveryDecoders,
  ...nodeDecoders,
};
