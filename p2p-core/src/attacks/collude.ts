/**
 * Colluders are free riders that report all their data as coming from each other.
 * Source: Lian et al., "An Empirical Study of Collusion Behavior in the Maze P2P File-Sharing System", 2007.
 */
import { shuffle } from '@skep/host';
import type { Attack } from './attack.ts';
import { withoutUpload } from './free-ride.ts';
import { liar, praise } from './liar.ts';

export const collude: Attack = ({ host, roster }) => ({
  net: withoutUpload(host.net),
  options: liar(() => [praise(shuffle(host.random, [...roster().accomplices]))]),
});
