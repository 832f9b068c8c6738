/** The list of attacking behaviours. */
import type { Attack } from './attack.ts';
import { corrupt } from './corrupt.ts';
import { freeRide } from './free-ride.ts';
import { hog } from './hog.ts';
import { whitewash } from './whitewash.ts';

export const BEHAVIOURS = {
  'free-ride': freeRide,
  whitewash,
  hog,
  corrupt,
} satisfies Record<string, Attack>;

export type Behaviour = keyof typeof BEHAVIOURS;
