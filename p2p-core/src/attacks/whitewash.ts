/**
 * A whitewasher is a free rider that returns as a newcomer after each MiB, with a new address and peer id.
 * Source: Feldman et al., "Free-Riding and Whitewashing in Peer-to-Peer Systems", PINS 2004.
 */

import type { TcpConnection } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { INFO_HASH_END } from '../wire/peer-messages.ts';
import { type Attack, victimsOf } from './attack.ts';
import { refuse } from './fence.ts';
import { withoutUpload } from './free-ride.ts';
import { override } from './override.ts';
import { repeat } from './repeat.ts';
import { isHandshake, tamper } from './tamper.ts';

const BYTES_PER_IDENTITY = 2 ** 20;
const REDIAL_MS = 1_000;

export const whitewash: Attack = (context) => {
  const { net, random, clock } = context.host;
  const open = new Set<TcpConnection>();
  let identity = 0;
  let peerId = random.bytes(20);
  let receivedBytes = 0;

  function changeIdentity(): void {
    identity++;
    peerId = random.bytes(20);
    receivedBytes = 0;
    for (const connection of open) connection.destroy();
  }

  const disguised = override(net, {
    connectTcp(remote, handler, options) {
      const watcher = override(handler, {
        onPayload() {
          handler.onPayload?.();
          if (receivedBytes >= BYTES_PER_IDENTITY) changeIdentity();
        },
        onClose(error) {
          open.delete(connection);
          handler.onClose(error);
        },
      });
      const connection = net.connectTcp(remote, watcher, {
        ...options,
        localHost: context.addressOf(identity),
      });
      open.add(connection);
      return connection;
    },
    // An incoming connection would use the real address.
    listenTcp: (local) => net.listenTcp(local, refuse),
  });

  return {
    net: tamper(withoutUpload(disguised), (connection) => ({
      send: (bytes) =>
        connection.send(isHandshake(bytes) ? concatBytes([bytes.subarray(0, INFO_HASH_END), peerId]) : bytes),
      receivePayload(length, target, offset) {
        receivedBytes += length;
        connection.receivePayload(length, target, offset);
      },
    })),
    onTorrent(torrent, signal) {
      let dialled = -1;
      // An ordinary node backs off after short connections, which would weaken the attack.
      repeat(clock, REDIAL_MS, signal, () => {
        torrent.addPeers(victimsOf(context), { isFirstHand: dialled !== identity });
        dialled = identity;
      });
    },
  };
};
