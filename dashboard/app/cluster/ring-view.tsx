/** The first view: the ring, and how it heals. */
import { headlineOf } from '../model/headline.ts';
import { Sign } from '../shell/sign.tsx';
import { HealingCard } from './cards.tsx';
import { selected } from './node-button.ts';
import { Picture } from './picture.tsx';
import type { View } from './view.ts';

const legend = [
  [<Sign name="lead" />, 'leads'],
  [<Sign name="doubt" />, 'suspected'],
  [<Sign name="dead" />, 'dead'],
  [<Sign name="new" />, 'starting'],
] as const;
const dataLegend = [
  [<Sign name="done" />, 'has the data'],
  [<Sign name="data" />, 'data on its way'],
] as const;

export const ringView: View = {
  Picture,
  headlineOf: (player) => headlineOf(player.moment.value),
  Card: ({ player }) =>
    player.moment.value.nodes.some(({ slot }) => slot === selected.value) ? null : (
      <HealingCard player={player} />
    ),
  legendOf: ({ moment: { value } }) => (value.torrent ? [...legend, ...dataLegend] : legend),
};
