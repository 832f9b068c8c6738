import type { ComponentChild, FunctionComponent } from 'preact';
import type { Words } from '../model/headline.ts';
import type { Player } from './player.ts';

type Part = FunctionComponent<{ player: Player }>;

/** The exports of a picture's `index.tsx`. */
export interface View {
  /** Fills an element of the class `picture`, which it renders itself. */
  readonly Picture: Part;
  headlineOf(player: Player): Words;
  /** The top of the right column. The card of the selected node follows it. */
  readonly Card: Part;
  legendOf(player: Player): readonly (readonly [icon: ComponentChild, text: string])[];
}
