/** The list of attacking behaviours. */
import type { Attack } from './attack.ts';
import { collude } from './collude.ts';
import { corrupt } from './corrupt.ts';
import { eclipse } from './eclipse.ts';
import { flood } from './flood.ts';
import { freeRide } from './free-ride.ts';
import { hog } from './hog.ts';
import { slander } from './slander.ts';
import { sybil } from './sybil.ts';
import { whitewash } from './whitewash.ts';

export const behaviours = {
  'free-ride': freeRide,
  collude,
  slander,
  whitewash,
  sybil: sybil(false),
  'following-sybil': sybil(true),
  hog,
  corrupt,
  flood,
  eclipse,
} satisfies Record<string, Attack>;

export type Behaviour = keyof typeof behaviours;
