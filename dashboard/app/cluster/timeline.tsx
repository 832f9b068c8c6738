/** The timeline at the bottom: the playhead, the faults, and either the downloads or a metric of each node. */

import { faultKinds } from '@skep/contract/faults/kinds';
import { countWhile, type Reading, roundStep } from '@skep/contract/study/readings';
import { useMemo, useState } from 'preact/hooks';
import { countOf, formatClock, formatRate, formatReading } from '../model/format.ts';
import { faultLabel } from '../model/lines.ts';
import { RATE_WINDOW_MS } from '../model/moment.ts';
import type { RecordedTorrent, Recording } from '../model/recording.ts';
import { Action } from '../shell/dialog.tsx';
import { useSize } from '../shell/hooks.ts';
import { amend } from '../shell/route.ts';
import { SignPath } from '../shell/sign.tsx';
import { selected } from './node-button.ts';
import { type Player, speeds } from './player.ts';

const spans = { '10 min': 600_000, '1 min': 60_000, '1 hour': 3_600_000, all: Infinity };
const MAX_COPY_LINES = 24;
/** The rate sums at most this many series and scales the sum up, so that a large cluster stays quick to draw. */
const MAX_SUMMED_SERIES = 200;
const MAX_MARKS = 60;

interface Frame {
  readonly width: number;
  readonly height: number;
  readonly fromMs: number;
  readonly toMs: number;
}

const MARGIN = 10;
/** A phone has no room for the axis. */
const bottomOf = ({ height }: Frame) => (height < 90 ? height : height - 22);
const xOf = ({ width, fromMs, toMs }: Frame, timeMs: number) =>
  MARGIN + ((timeMs - fromMs) / (toMs - fromMs)) * (width - 3 * MARGIN);

export function Timeline({ player }: { player: Player }) {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const [span, setSpan] = useState<keyof typeof spans>(player.live ? '10 min' : 'all');
  const { recording } = player;
  const { timeMs, spread, torrent, metric } = player.moment.value;
  const slot = selected.value;
  const nowMs = player.nowMs.value;
  const frame = { width, height, ...rangeOf(recording, timeMs, nowMs, spans[span]) };
  // A live cluster changes many times a second, but the tracks need only one redraw per second.
  const second = Math.floor(nowMs / 1_000);
  const markCount = recording.story.faults.length + recording.story.healings.length;
  const [tracks, marks] = useMemo(
    () => [
      <g key="tracks">
        <Tracks recording={recording} frame={frame} nowMs={nowMs} torrent={metric ? undefined : torrent} />
        {metric && (
          <MetricLines recording={recording} frame={frame} nowMs={nowMs} metric={metric} slot={slot} />
        )}
      </g>,
      <Marks key="marks" recording={recording} frame={frame} nowMs={nowMs} />,
    ],
    [recording, width, height, frame.fromMs, frame.toMs, torrent, metric, slot, second, markCount],
  );
  const hasTorrents = recording.torrents.size > 0;
  const x = xOf(frame, timeMs);
  const isFollowing = player.isFollowing.value;
  const isRunning = isFollowing || player.isPlaying.value;
  const nextOf = <T,>(all: readonly T[], one: T) => all[(all.indexOf(one) + 1) % all.length]!;
  return (
    <section class="dock" aria-label="Time">
      <div class="deck">
        <div class="controls">
          <button
            type="button"
            class="play"
            aria-label={isRunning ? 'Pause' : 'Play'}
            onClick={() => player.togglePlaying()}
          >
            <svg width="12" height="12" aria-hidden="true">
              <path
                d={isRunning ? 'M2 1h3v10H2zM7 1h3v10H7z' : 'M2.5.5 11 6l-8.5 5.5z'}
                fill="currentColor"
              />
            </svg>
          </button>
          <span class="clock">{formatClock(timeMs - recording.startMs)}</span>
          {isFollowing && !player.isSimulated ? <span class="live">live</span> : <Speed player={player} />}
        </div>
        {recording.readings.lines.size > 0 ? (
          <MetricChoice player={player} />
        ) : (
          <p class="figure">
            {hasTorrents && (
              <>
                <b>{formatRate(spread.downloadRate)}</b>received by the swarm
              </>
            )}
          </p>
        )}
        <p class="figure">
          {metric ? (
            <MetricRange player={player} metric={metric} />
          ) : (
            hasTorrents && (
              <>
                <b>
                  {spread.complete} of {spread.leeches}
                </b>
                copies complete
              </>
            )
          )}
        </p>
        <div class="ranges">
          <Action kind="plain" onClick={() => setSpan(nextOf(Object.keys(spans), span) as typeof span)}>
            Range: {span}
          </Action>
          {player.live && !isFollowing && (
            <Action kind="plain" onClick={() => player.seek(Infinity)}>
              Go live
            </Action>
          )}
        </div>
      </div>
      <div class="tracks" ref={ref}>
        <input
          type="range"
          aria-label="Moment shown"
          aria-valuetext={isFollowing ? 'live' : formatClock(timeMs - recording.startMs)}
          max={frame.toMs - frame.fromMs}
          value={Math.round(timeMs - frame.fromMs)}
          onInput={({ currentTarget }) => player.stopAt(frame.fromMs + currentTarget.valueAsNumber)}
        />
        {width > 0 && (
          <svg width={width} height={height} aria-hidden="true">
            {tracks}
            <rect
              class="veil"
              x={x}
              width={isFollowing ? 0 : Math.max(0, width - x)}
              height={bottomOf(frame) + 1}
            />
            <path class="playhead" d={`M${x} 0V${height}`} />
            {marks}
            <circle class="knob" cx={x} cy="6" r="6" />
          </svg>
        )}
      </div>
    </section>
  );
}

/** The speed of a replay, and of a simulated cluster's clock. */
function Speed({ player }: { player: Player }) {
  return (
    <select
      class="speed"
      aria-label="Speed"
      value={player.speed.value}
      onChange={({ currentTarget }) => (player.speed.value = speeds[currentTarget.selectedIndex]!)}
    >
      {speeds.map((speed) => (
        <option key={speed} value={speed}>
          {speed !== 'auto' ? `${speed}×` : player.pace < 1 ? 'slow' : 'auto'}
        </option>
      ))}
    </select>
  );
}

function MetricChoice({ player: { recording, moment } }: { player: Player }) {
  return (
    <select
      aria-label="Metric"
      value={moment.value.metric ?? ''}
      onChange={({ currentTarget }) => amend({ metric: currentTarget.value || undefined })}
    >
      {recording.torrents.size > 0 && <option value="">Downloads</option>}
      {[...recording.readings.lines.keys()].map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

function MetricRange({ player: { recording, moment }, metric }: { player: Player; metric: string }) {
  const { nodes, timeMs } = moment.value;
  const values = nodes.flatMap(({ slot }) => recording.readings.at(metric, slot, timeMs) ?? []);
  if (values.length === 0) return <>no node has a value</>;
  const ends = new Set(
    [Math.min(...values), Math.max(...values)].map((value) => formatReading(metric, value)),
  );
  return (
    <>
      <b>{[...ends].join(' to ')}</b>on {countOf(values.length, 'node')}
    </>
  );
}

/** The range moves in steps, so that it stands still while the user drags. */
function rangeOf({ startMs, endMs }: Recording, timeMs: number, nowMs: number, spanMs: number) {
  const stepMs = roundStep(Math.max(30_000, Math.min(spanMs, nowMs - startMs)), 6);
  const roundUp = (ms: number) => startMs + stepMs * Math.ceil((ms - startMs + 1) / stepMs);
  let toMs = Math.min(endMs, Math.max(startMs + 30_000, roundUp(nowMs)));
  if (timeMs < toMs - spanMs) toMs -= spanMs * Math.ceil((toMs - spanMs - timeMs) / spanMs);
  return {
    fromMs: Math.max(startMs, toMs - spanMs),
    toMs: Math.min(endMs, Math.max(toMs, startMs + Math.min(spanMs, 30_000))),
  };
}

interface TracksProps {
  readonly recording: Recording;
  readonly frame: Frame;
  readonly torrent: RecordedTorrent | undefined;
  readonly nowMs: number;
}

function Tracks({ recording, frame, torrent, nowMs }: TracksProps) {
  const { width, height, fromMs, toMs } = frame;
  const isSmall = height < 90;
  const bottom = bottomOf(frame);
  const [base, tall] = isSmall ? [height - 4, 28] : [108, 48];
  const all = [...(recording.series.get(torrent?.infoHash ?? '')?.values() ?? [])];
  const some = (count: number) => all.filter((_, place) => place % Math.ceil(all.length / count) === 0);
  const summed = some(MAX_SUMMED_SERIES);
  const stepMs = (toMs - fromMs) / Math.min(all.length > MAX_SUMMED_SERIES ? 60 : 160, width / 4);
  const times = Array.from(
    { length: (Math.min(toMs, nowMs) - fromMs) / stepMs + 1 },
    (_, step) => fromMs + step * stepMs,
  );
  const windowMs = Math.max(RATE_WINDOW_MS, stepMs);
  const rates = times.map((ms) => {
    const endMs = Math.min(ms + windowMs / 2, nowMs - recording.lagMs);
    const sum = summed.reduce(
      (total, series) => total + series.rate('downloadedBytes', endMs - windowMs, endMs),
      0,
    );
    return (sum * all.length) / (summed.length || 1);
  });
  const peak = Math.max(0, ...rates);
  const line = (yOf: (ms: number, step: number) => number) =>
    times.map((ms, step) => `${xOf(frame, ms).toFixed(1)} ${yOf(ms, step).toFixed(1)}`).join('L');
  const rateLine = line((_, step) => base - (tall * rates[step]!) / (peak || 1));
  const tickMs = roundStep(toMs - fromMs, Math.max(2, width / 80));
  const firstTick = Math.ceil((fromMs - recording.startMs) / tickMs);
  const ticks = Array.from(
    { length: (toMs - recording.startMs) / tickMs - firstTick + 1 },
    (_, at) => (firstTick + at) * tickMs,
  );
  return (
    <g>
      {peak > 0 && <path class="rate-area" d={`M${MARGIN} ${base}L${rateLine}V${base}Z`} />}
      {peak > 0 && <path class="rate" d={`M${rateLine}`} />}
      {!isSmall && (
        <>
          <path
            class="grid"
            d={`M${MARGIN} ${torrent ? base : bottom}H${width - 2 * MARGIN}M${MARGIN} ${bottom}H${width - 2 * MARGIN}`}
          />
          <path
            class="copies"
            d={some(MAX_COPY_LINES)
              .map(
                (series) =>
                  `M${line((ms) => bottom - 1 - (36 * (series.at('haveBytes', ms) ?? 0)) / (torrent?.lengthBytes || Infinity))}`,
              )
              .join('')}
          />
          <g class="axis titles" transform={`translate(${MARGIN + 4})`}>
            <text y={base - tall - 5}>
              {peak > 0 && `Rate of the whole swarm, up to ${formatRate(peak)}`}
            </text>
            <text y={base + 18}>{torrent && 'Progress of each peer'}</text>
          </g>
          {ticks.map((ms) => (
            <text
              key={ms}
              class="axis"
              x={xOf(frame, recording.startMs + ms)}
              y={height - 7}
              text-anchor={xOf(frame, recording.startMs + ms) < 30 ? 'start' : 'middle'}
            >
              {formatClock(ms).replace(/\.0$/, '')}
            </text>
          ))}
        </>
      )}
    </g>
  );
}

/** A line for each node. The selected node's line is dark. */
function MetricLines(props: Omit<TracksProps, 'torrent'> & { metric: string; slot: string | undefined }) {
  const { recording, frame, nowMs, metric, slot } = props;
  const [top, bottom] = [frame.height < 90 ? 24 : 58, bottomOf(frame) - 2];
  const endMs = Math.min(frame.toMs, nowMs);
  const all = [...recording.readings.lines.get(metric)!];
  const lines = all
    .filter(([each], place) => each === slot || place % Math.ceil(all.length / MAX_COPY_LINES) === 0)
    .map(([each, points]) => {
      const first = Math.max(0, countWhile(points, ([atMs]) => atMs <= frame.fromMs) - 1);
      return [each, points.slice(first).filter(([atMs]) => atMs <= endMs)] as const;
    });
  const values = lines.flatMap(([, points]) => points.map(([, value = 0]) => value));
  const [low, high] = [Math.min, Math.max].map((pick) => values.reduce((a, b) => pick(a, b), 0)) as [
    number,
    number,
  ];
  const x = (atMs: number) => xOf(frame, Math.max(frame.fromMs, atMs)).toFixed(1);
  const y = (value: number) => (bottom - ((bottom - top) * (value - low)) / (high - low || 1)).toFixed(1);
  const pathOf = (points: readonly Reading[]) =>
    points.map(([atMs, value], place) => {
      if (value === undefined) return '';
      const start = points[place - 1]?.[1] === undefined ? `M${x(atMs)} ` : 'V';
      return `${start}${y(value)}H${x(points[place + 1]?.[0] ?? endMs)}`;
    });
  return (
    <g>
      <path class="grid" d={`M${MARGIN} ${y(high)}H${frame.width - 2 * MARGIN}`} />
      {lines.map(([each, points]) => (
        <path key={each} class={each === slot ? 'reading chosen' : 'reading'} d={pathOf(points).join('')} />
      ))}
      <text class="axis" x={frame.width - 2 * MARGIN} y={top - 4} text-anchor="end">
        {high > 0 && formatReading(metric, high)}
      </text>
    </g>
  );
}

/** A band for each fault, healing, update and change of members, and a note for each gap in the journal. */
function Marks({ recording, frame, nowMs }: Omit<TracksProps, 'torrent'>) {
  const bottom = bottomOf(frame);
  const { faults, healings } = recording.story;
  const starts = new Set(faults.map(({ fromMs }) => fromMs));
  const ends = new Map(healings.map(({ fromMs, endMs = nowMs }) => [fromMs, endMs]));
  const marks = [
    ...faults.map((fault) => ({
      fromMs: fault.fromMs,
      toMs: Math.max(fault.untilMs, ends.get(fault.fromMs) ?? 0),
      look: faultKinds[fault.kind].kills ? ('dead' as const) : ('doubt' as const),
      label: faultLabel(fault),
    })),
    ...healings
      .filter(({ fromMs }) => !starts.has(fromMs))
      .map(({ slot, fromMs, endMs = nowMs }) => ({
        fromMs,
        toMs: endMs,
        look: 'dead' as const,
        label: `${slot} down`,
      })),
    ...recording.changes.map(({ subject, outcome, fromMs, untilMs, problem }) => ({
      fromMs,
      toMs: Math.min(untilMs, nowMs),
      look: problem ? ('dead' as const) : ('new' as const),
      label: `${subject} ${outcome}`,
    })),
    ...recording.gapsMs.map((ms) => ({
      fromMs: ms,
      toMs: ms,
      look: 'doubt' as const,
      label: 'Earlier events are missing',
    })),
  ]
    .filter(({ fromMs, toMs }) => toMs >= frame.fromMs && fromMs <= frame.toMs)
    .sort((a, b) => a.fromMs - b.fromMs)
    .slice(-MAX_MARKS);
  // A label takes the first of two rows that has room.
  const rowEnds = frame.height < 90 ? [0] : [0, 0];
  const drawn = marks.map(({ fromMs, toMs, look, label }) => {
    const x = Math.max(0, xOf(frame, fromMs));
    const row = rowEnds.findIndex((end) => end <= x);
    const labelWidth = 34 + 6.6 * label.length;
    const labelX = Math.min(x, frame.width - labelWidth);
    if (row >= 0) rowEnds[row] = x + labelWidth;
    return (
      <g key={`${fromMs} ${label}`} class={`mark is-${look}`}>
        <rect x={x} width={Math.max(0, xOf(frame, Math.min(toMs, frame.toMs)) - x)} height={bottom} />
        <path class="start" d={`M${x} 0V${bottom}`} />
        {row >= 0 && (
          <g transform={`translate(${labelX + 13} ${(frame.height < 90 ? 14 : 21) + 18 * row})`}>
            <SignPath name={look === 'doubt' ? 'cut' : look} />
            <text x="11" y="4.5">
              {label}
            </text>
          </g>
        )}
      </g>
    );
  });
  return <g>{drawn}</g>;
}
