/** The card with the log of the selected program. */

import { Log, showLog } from '../../cluster/log.tsx';
import { selected } from '../../cluster/node-button.ts';
import type { View } from '../../cluster/view.ts';
import { Action } from '../../shell/dialog.tsx';

export const Card: View['Card'] = ({ player }) => {
  const node = player.moment.value.nodes.find(({ slot }) => slot === selected.value);
  if (node === undefined || node.state === 'missing') return null;
  const { slot, generation } = node;
  return (
    <section class="card" aria-label="Log">
      <h2>
        Log of {slot}
        <Action kind="plain" onClick={() => showLog(player, slot, generation)}>
          Fill the window
        </Action>
      </h2>
      <Log key={`${slot}@${generation}`} player={player} slot={slot} generation={generation} maxLines={200} />
    </section>
  );
};
