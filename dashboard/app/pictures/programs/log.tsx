/** The card with the log of the selected program. */

import { agentLinesOf, bundleLinesOf } from '@skep/contract/cluster/log-lines';
import { countWhile } from '@skep/contract/study/readings';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { selected } from '../../cluster/node-button.ts';
import type { Player } from '../../cluster/player.ts';
import type { View } from '../../cluster/view.ts';
import { formatClock } from '../../model/format.ts';
import { Problem } from '../../shell/dialog.tsx';
import { usePoll } from '../../shell/hooks.ts';
import { api } from '../../shell/session.ts';

const [LOG_TAIL_BYTES, SHOWN_LINES] = [262_144, 200];

export const Card: View['Card'] = ({ player }) => {
  const node = player.moment.value.nodes.find(({ slot }) => slot === selected.value);
  return node ? <Log player={player} slot={node.slot} generation={node.generation} /> : null;
};

/** The lines up to the playhead. A live cluster offers only the end of a log. */
function Log({ player, slot, generation }: { player: Player; slot: string; generation: number }) {
  const { run, name: cluster, startMs } = player.recording;
  async function load() {
    if (run !== undefined)
      return bundleLinesOf(await (await api.getRunLog({ params: { run, slot } })).text());
    const query = { generation, tailBytes: LOG_TAIL_BYTES };
    const log = await (await api.nodeLogs({ params: { cluster, slot }, query })).text();
    return agentLinesOf(log.slice(log.indexOf('{"time"')), startMs);
  }
  const { value, error } = usePoll(`${slot}@${generation}`, load, 1_000, () => run !== undefined);
  const end = countWhile(value ?? [], ({ atMs }) => atMs <= player.timeMs.value);
  const lines = value?.slice(Math.max(0, end - SHOWN_LINES), end);
  const ref = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => ref.current!.scrollTo(0, ref.current!.scrollHeight), [slot, lines?.at(-1)?.atMs]);
  return (
    <section class="card" aria-label="Log">
      <h2>Log of {slot}</h2>
      <pre ref={ref} class="log at-playhead" tabIndex={0}>
        {lines?.map(({ atMs, text }) => `${formatClock(atMs - startMs)} ${text}\n`).join('') ?? 'Loading…'}
        {lines?.length === 0 && 'The page has no lines for this time.'}
      </pre>
      <Problem text={error} />
    </section>
  );
}
