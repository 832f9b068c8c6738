/**
 * A flooder trades like an honest peer, but sends each peer two full `sk_credit` reports a second. That is 120
 * times the honest rate, and too little for the victim to disconnect it. The reports name invented peers, to
 * fill the victim's memory.
 */
import { formatIp } from '@skep/host';
import { MAX_CREDITS } from '../reputation/index.ts';
import type { Attack } from './attack.ts';
import { liar, praise } from './liar.ts';

export const flood: Attack = ({ host: { clock, random }, listen }) => {
  // 240.0.0.0/8 is reserved, so no real peer gets the praise.
  const inventPeer = () => ({ host: formatIp(Uint8Array.of(240, ...random.bytes(3))), port: listen.port });
  const inventReport = () => praise(Array.from({ length: MAX_CREDITS }, inventPeer));
  let latest = { second: -1, reports: [] as Uint8Array[] };
  return {
    options: liar(() => {
      const second = Math.floor(clock.now() / 1_000);
      if (second !== latest.second) latest = { second, reports: [inventReport(), inventReport()] };
      return latest.reports;
    }, 0),
  };
};
