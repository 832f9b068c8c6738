/** The DHT view: one lookup, hop by hop. Only a simulated cluster records lookups. */
import type { RecordedLookup } from '@skep/contract/cluster/lookups';
import { useMemo } from 'preact/hooks';
import type { Player } from '../../cluster/player.ts';
import type { View } from '../../cluster/view.ts';
import { formatClock, formatDuration } from '../../model/format.ts';
import { Action } from '../../shell/dialog.tsx';
import { usePoll } from '../../shell/hooks.ts';
import { amend, route } from '../../shell/route.ts';
import { Ladder, Mark } from './ladder.tsx';
import { rowsAt, sentencesOf } from './model.ts';
import { lookupsOf } from './source.ts';

const POLL_MS = 500;

export const Picture: View['Picture'] = ({ player }) => {
  const { shown, refresh } = lookupsOf(player);
  // A new run has a new player, and needs a new poll.
  const key = useMemo(() => (player.isSimulated ? String(Math.random()) : undefined), [player]);
  usePoll(key, refresh, POLL_MS);
  const lookup = shown.value;
  const timeMs = Math.min(player.timeMs.value, lookup?.endMs ?? 0);
  return (
    <div class="picture lookup">
      <section tabIndex={0} aria-label="The lookup">
        {useMemo(() => lookup && <Ladder lookup={lookup} timeMs={timeMs} />, [lookup, timeMs])}
      </section>
    </div>
  );
};

export const headlineOf: View['headlineOf'] = (player) => {
  const lookup = lookupsOf(player).shown.value;
  if (lookup !== undefined) return sentencesOf(lookup, player.timeMs.value);
  if (!player.isSimulated)
    return ['Only the playground records lookups.', 'Run “skep playground” to see one.'];
  return [
    `${route.value.node ?? 'The cluster'} has not looked up a file yet.`,
    'A peer starts a lookup when it wants a file or shares one.',
  ];
};

export const Card: View['Card'] = ({ player }) => {
  const { lookups, shown } = lookupsOf(player);
  const [all, lookup] = [lookups.value, shown.value];
  return useMemo(() => lookup && <Steps player={player} all={all} lookup={lookup} />, [all, lookup]);
};

function Steps({
  player,
  all,
  lookup,
}: {
  player: Player;
  all: readonly RecordedLookup[];
  lookup: RecordedLookup;
}) {
  const own = all.filter(({ slot }) => slot === lookup.slot);
  const rows = rowsAt(lookup, Infinity).sort((a, b) => a.index - b.index);
  const hopStarts = rows.filter((row) => row === rows.find(({ hop }) => hop === row.hop));
  function show({ number, endMs }: RecordedLookup, timeMs = endMs): void {
    // Without its number in the URL, the view could choose another lookup when the playhead moves.
    amend({ lookup: String(number) });
    player.stopAt(timeMs);
  }
  function replay(): void {
    show(lookup);
    player.speed.value = 0.1;
    player.playFrom(lookup.startMs);
  }
  return (
    <div class="card lookups">
      <h2>
        A lookup of {lookup.slot} <b>{formatDuration(lookup.endMs - lookup.startMs)}</b>
      </h2>
      <select
        aria-label="Lookup"
        value={lookup.number}
        onChange={({ currentTarget }) => show(own[currentTarget.selectedIndex]!)}
      >
        {own.map(({ number, startMs, isAnnounce }) => (
          <option key={number} value={number}>
            {formatClock(startMs - player.recording.startMs)} {isAnnounce ? 'announce' : 'search'}
          </option>
        ))}
      </select>
      <p>
        Each answer names nodes whose ids are nearer to the key. The nearest nodes keep the list of peers.
      </p>
      <div class="row">
        {hopStarts.map(({ hop, node }) => (
          <Action key={hop} onClick={() => show(lookup, node.askedMs + 1)}>
            Hop {hop}
          </Action>
        ))}
        <Action onClick={replay}>Replay slowly</Action>
        <Action onClick={() => show(lookup)}>Show the result</Action>
      </div>
    </div>
  );
}

export const legendOf: View['legendOf'] = () => [
  [<Mark kind="answered" />, 'answered'],
  [<Mark kind="overdue" />, 'no answer'],
  [<Mark kind="fake" />, 'an attacker’s fake'],
  ['★', 'nearest to the key'],
];
