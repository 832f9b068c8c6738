/** The list of all nodes. It renders only the rows in view, because a cluster can have thousands. */
import { statuses } from '@skep/contract/cluster/node-status';
import { useMemo, useState } from 'preact/hooks';
import type { Moment, NodeMoment } from '../model/moment.ts';
import type { Recording } from '../model/recording.ts';
import { useSize } from '../shell/hooks.ts';
import { Sign } from '../shell/sign.tsx';
import { isPhone } from '../shell/theme.ts';
import { selected, signOf, toggleSelected, wordOf } from './node-button.ts';
import type { Player } from './player.ts';

/** Extra rows above and below the view, so that the Tab key always finds a next row. */
const SPARE_ROWS = 4;
const titles = { bootstrap: 'Ring', index: 'Index', peer: 'Swarm', program: 'Programs' };

type Heading = { readonly title: string; readonly summary: string };

function rowsOf({ nodes, spread }: Moment, { showsRing }: Recording): (NodeMoment | Heading)[] {
  let rows: (NodeMoment | Heading)[] = [];
  for (const [wanted, title] of Object.entries(titles)) {
    if (wanted === 'bootstrap' && !showsRing) continue;
    const group = nodes.filter(({ role }) => role === wanted);
    const summary =
      wanted === 'peer' && spread.leeches > 0
        ? `${spread.complete} of ${spread.leeches} done`
        : `${group.filter(({ state }) => state === 'serving').length} of ${group.length} serve`;
    if (group.length > 0) rows = rows.concat({ title, summary }, group);
  }
  return rows;
}

export function NodeList({ player }: { player: Player }) {
  const { ref, height } = useSize<HTMLElement>();
  const [scrolled, setScrolled] = useState(0);
  const rowHeight = isPhone.value ? 40 : 24;
  const rows = rowsOf(player.moment.value, player.recording);
  const first = Math.max(0, Math.floor(scrolled / rowHeight) - SPARE_ROWS);
  const visible = rows.slice(first, first + Math.ceil(height / rowHeight) + 2 * SPARE_ROWS);
  return (
    <aside ref={ref} class="nodes" aria-label="Nodes" onScroll={() => setScrolled(ref.current!.scrollTop)}>
      <div style={{ height: `${rows.length * rowHeight}px`, paddingTop: `${first * rowHeight}px` }}>
        {visible.map((row) =>
          'title' in row ? (
            <h2 key={row.title}>
              {row.title} <span>{row.summary}</span>
            </h2>
          ) : (
            <Row key={row.slot} node={row} />
          ),
        )}
      </div>
    </aside>
  );
}

/** Redraws only when its look changes. */
function Row({ node }: { node: NodeMoment }) {
  const { slot, generation, state, share = 1 } = node;
  const [word, isSelected] = [wordOf(node), selected.value === slot];
  const hasMeter = state === 'serving' && share < 1 && node.reading === undefined;
  return useMemo(
    () => (
      <button type="button" class="node" aria-pressed={isSelected} onClick={() => toggleSelected(slot)}>
        <Sign name={signOf(node)} />
        <span title={slot}>
          {slot}
          {generation > 1 && <span class="generation">@{generation}</span>}
        </span>
        <small class={hasMeter ? 'meter-text' : `in-${statuses[state].colour}`} style={{ '--share': share }}>
          {word}
        </small>
      </button>
    ),
    [generation, word, isSelected],
  );
}
