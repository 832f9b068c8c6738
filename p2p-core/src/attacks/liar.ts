import type { Address } from '@skep/host';
import type { NodeOptions } from '../node.ts';
import { encodeCredit, MAX_CREDIT_WEIGHT, MAX_CREDITS, SK_CREDIT } from '../reputation/index.ts';
import type { Extension, ExtensionPeer } from '../torrent/extensions/extension.ts';

/** The shortest interval at which a victim reads every report, with a margin for delays. */
const LIE_INTERVAL_MS = 31_000;

/** Encodes a report that gives full weight to as many of the addresses as fit. */
export function praise(addresses: readonly Address[]): Uint8Array {
  return encodeCredit(
    addresses.slice(0, MAX_CREDITS).map((address) => ({ address, weight: MAX_CREDIT_WEIGHT })),
  );
}

/**
 * Options for a node that sends false `sk_credit` reports and ignores those of others. Each peer gets the
 * reports that `lies` returns, within a second of connecting and then every `intervalMs`. If there are none
 * yet, the node tries again a second later.
 */
export function liar(
  lies: (peer: ExtensionPeer, infoHash: Uint8Array) => readonly Uint8Array[],
  intervalMs = LIE_INTERVAL_MS,
): Partial<NodeOptions> {
  const extension: Extension = {
    name: SK_CREDIT,
    start(context) {
      const dueMs = new Map<ExtensionPeer, number>();
      return {
        onHandshake: (peer) => void dueMs.set(peer, dueMs.get(peer) ?? 0),
        onPeerLeft: (peer) => void dueMs.delete(peer),
        onMessage() {},
        tick(nowMs) {
          for (const [peer, atMs] of dueMs) {
            if (atMs > nowMs || peer.isCongested) continue;
            for (const report of lies(peer, context.infoHash)) {
              context.send(peer, report);
              dueMs.set(peer, nowMs + intervalMs);
            }
          }
        },
      };
    },
  };
  return { reputation: 'none', extensions: [extension] };
}
