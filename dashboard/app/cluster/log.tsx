/** The log of a node, in a card or in a dialog that fills the window. */

import { withoutQuotedLog } from '@skep/contract/cluster/failure-reason';
import { agentLinesOf, bundleLinesOf, type LogLine, withoutColours } from '@skep/contract/cluster/log-lines';
import { countWhile } from '@skep/contract/study/readings';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { formatClock } from '../model/format.ts';
import { Action, Dialog, Problem, show } from '../shell/dialog.tsx';
import { usePoll } from '../shell/hooks.ts';
import { api } from '../shell/session.ts';
import type { Player } from './player.ts';

const TAIL_BYTES = 262_144;
/** Browsers round the position of a scroll bar. */
const END_MARGIN_PX = 4;

interface Machine {
  readonly player: Player;
  readonly slot: string;
  readonly generation: number;
}

export const showLog = (player: Player, slot: string, generation: number) =>
  show(<LogDialog player={player} slot={slot} generation={generation} />);

function LogDialog({ player, slot, generation: newest }: Machine) {
  const [generation, setGeneration] = useState(newest);
  return (
    <Dialog title={`Log of ${slot}`}>
      {newest > 1 && player.live && (
        <label class="field">
          Machine
          <input
            type="number"
            min="1"
            max={newest}
            value={generation}
            onChange={({ currentTarget }) => setGeneration(currentTarget.valueAsNumber || newest)}
          />
        </label>
      )}
      <Log key={generation} player={player} slot={slot} generation={generation} maxLines={5_000} />
    </Dialog>
  );
}

/** A live cluster offers only the end of a log. */
async function readLog({ player, slot, generation }: Machine): Promise<LogLine[]> {
  const { run, name: cluster, startMs } = player.recording;
  if (run !== undefined) return bundleLinesOf(await (await api.getRunLog({ params: { run, slot } })).text());
  const query = { generation, tailBytes: TAIL_BYTES };
  const log = await (await api.nodeLogs({ params: { cluster, slot }, query })).text();
  const isCut = new Blob([log]).size >= TAIL_BYTES;
  return agentLinesOf(isCut ? log.slice(log.indexOf('\n')) : log, startMs);
}

/** Shows the last `maxLines` lines before the playhead that match the search. Give it a `key` for each machine. */
export function Log({ maxLines, ...machine }: Machine & { maxLines: number }) {
  const { recording, timeMs, isFollowing } = machine.player;
  const { value, error } = usePoll(
    '',
    () => readLog(machine),
    1_000,
    () => recording.run !== undefined,
  );
  const [search, setSearch] = useState('');
  // The text stands still while the reader is above its end. Old lines drop out at the top, which would move it.
  const [heldText, setHeldText] = useState<string | undefined>(undefined);
  const end = countWhile(value ?? [], ({ atMs }) => isFollowing.value || atMs <= timeMs.value);
  const newestText = useMemo(() => {
    if (value === undefined) return 'Loading…';
    const lines = value
      .slice(0, end)
      .filter(({ text }) => text.toLowerCase().includes(search.toLowerCase()))
      .slice(-maxLines)
      .map(
        ({ atMs, text }) =>
          `${formatClock(atMs - recording.startMs)} ${withoutQuotedLog(withoutColours(text))}`,
      );
    return lines.join('\n') || (search ? 'No line matches.' : 'The page has no lines for this time.');
  }, [value, end, search]);
  const text = heldText ?? newestText;
  const ref = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => {
    if (heldText === undefined) ref.current!.scrollTo(0, ref.current!.scrollHeight);
  }, [text, heldText]);

  function onScroll() {
    const { scrollTop, clientHeight, scrollHeight } = ref.current!;
    setHeldText(scrollTop + clientHeight >= scrollHeight - END_MARGIN_PX ? undefined : text);
  }

  return (
    <div class="log-view">
      <div class="row">
        <input
          type="search"
          aria-label="Search the log"
          placeholder="Search"
          onInput={({ currentTarget }) => {
            setSearch(currentTarget.value);
            setHeldText(undefined);
          }}
          // Enter would close the dialog.
          onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
        />
        {heldText !== undefined && (
          <Action kind="plain" onClick={() => setHeldText(undefined)}>
            Go to the end
          </Action>
        )}
      </div>
      <pre ref={ref} class="log" tabIndex={0} onScroll={onScroll}>
        {text}
      </pre>
      <Problem text={error} />
    </div>
  );
}
