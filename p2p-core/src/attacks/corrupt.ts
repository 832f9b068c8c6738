/**
 * A polluter takes part like any peer, but every block that it sends is junk.
 * Source: Dhungel et al., "A Measurement Study of Attacks on BitTorrent Leechers" (fake blocks), IPTPS 2008.
 */
import type { Attack } from './attack.ts';
import { tamper } from './tamper.ts';

const JUNK = 0xbd;

export const corrupt: Attack = ({ host }) => ({
  net: tamper(host.net, (connection) => ({
    sendBlocks(_content, blocks) {
      for (const { header, length } of blocks) {
        connection.send(header);
        connection.send(new Uint8Array(length).fill(JUNK));
      }
    },
  })),
});
