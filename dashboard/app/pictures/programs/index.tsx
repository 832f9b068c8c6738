/** The view of a cluster of programs: their traffic, a timeline with one row per node, and a node's log. */

import { LEADER_METRIC } from '@skep/contract/cluster/node-figures';
import { statuses } from '@skep/contract/cluster/node-status';
import { runsProgram } from '@skep/contract/cluster/roles';
import { prefixOf } from '@skep/contract/cluster/slot-names';
import {
  AXIS_HEIGHT,
  bandColour,
  drawRows,
  failuresOf,
  flagsOf,
  heightOfRows,
  nameWidthOf,
  ROW_HEIGHT,
} from '@skep/contract/events/node-rows';
import { type ComponentChild, h } from 'preact';
import { useMemo } from 'preact/hooks';
import { buttonProps, selected } from '../../cluster/node-button.ts';
import type { Player } from '../../cluster/player.ts';
import type { View } from '../../cluster/view.ts';
import { formatRate } from '../../model/format.ts';
import { useSize } from '../../shell/hooks.ts';
import { amend } from '../../shell/route.ts';
import { SignPath } from '../../shell/sign.tsx';
import { Icon } from '../parts.tsx';
import { MAX_LINKS } from '../swarm/draw.ts';
import { lookOf } from '../swarm/layout.ts';
import { linksAt, programsOf, rowsOf, wordsOf } from './model.ts';

const MAX_LIVE_SPAN_MS = 600_000;
/** More labels would overlap. A larger cluster labels only its few nodes with an outage, and the selected one. */
const MAX_NAMED_NODES = 24;
const MAX_NAMED_OUTAGES = 6;
/** With more links than this, each gets thinner and paler. Otherwise they would merge into one area. */
const MAX_BOLD_LINKS = 20;

const groupsOf = ({ recording }: Player) => [...new Set(recording.slots.filter(runsProgram).map(prefixOf))];
const cornersOf = (look: number, radius: number) =>
  lookOf({ kind: 'group', look })
    .corners.map(({ x, y }) => `${radius * x},${radius * y}`)
    .join(' ');
/** The colours of the states stay free. */
const colourOf = (look: number) => ['v5', 'honeytext', 'ink'][look % 3]!;

export const headlineOf: View['headlineOf'] = ({ moment, recording }) => wordsOf(moment.value, recording);

export const Picture: View['Picture'] = ({ player }) => (
  <div class="picture programs">
    <Overlay player={player} />
    <Rows player={player} />
  </div>
);

/** The nodes stand on an ellipse, so that no link passes through a node. A gap separates the groups. */
function Overlay({ player }: { player: Player }) {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const [moment, groups, slot] = [player.moment.value, groupsOf(player), selected.value];
  const nodes = programsOf(moment);
  const outageCount = nodes.filter(({ state }) => state !== 'serving').length;
  const steps = nodes.length + (groups.length > 1 ? groups.length / 2 : 0);
  const hasLongLabels = width >= 600 && nodes.length <= 12;
  // The leftmost and the rightmost node have their labels beside them.
  const margin = hasLongLabels ? 170 : 70;
  const [across, down] = [Math.min(width / 2 - margin, 2.6 * height), height / 2 - 36];
  const radius = Math.max(2, Math.min(13, (1.1 * (across + down)) / steps / 2));
  const places = new Map(
    nodes.map((node, place) => {
      const look = groups.indexOf(prefixOf(node.slot));
      const angle = (2 * Math.PI * (place + look / 2)) / steps;
      const [dx, dy] = [-Math.cos(angle), -Math.sin(angle)];
      return [node.slot, { x: width / 2 + across * dx, y: height / 2 + down * dy, dx, dy, look }];
    }),
  );
  const links = linksAt(moment, player.recording).filter(({ ends }) => ends.every((end) => places.has(end)));
  const drawn = links.filter(({ bytesPerSecond }, place) => place < MAX_LINKS || bytesPerSecond === 0);
  const boldness = Math.min(1, Math.sqrt(MAX_BOLD_LINKS / drawn.length));
  return (
    <div ref={ref} class="overlay">
      <svg width={width} height={height} role="group" aria-label="The nodes and the traffic between them">
        {drawn.map(({ ends, bytesPerSecond }) => {
          const [a, b] = [places.get(ends[0])!, places.get(ends[1])!];
          const weight = Math.sqrt(bytesPerSecond / (links[0]!.bytesPerSecond || 1));
          // The curve bends to the centre, so that a link between neighbours does not hide behind them.
          const bend = `${(a.x + b.x) * 0.4 + width * 0.1} ${(a.y + b.y) * 0.4 + height * 0.1}`;
          const isSelected = slot !== undefined && ends.includes(slot);
          const scale = isSelected ? 1 : boldness;
          const dimming = slot === undefined || isSelected ? 1 : 0.3;
          const look =
            weight > 0
              ? {
                  class: 'link',
                  'stroke-width': (0.5 + 3.5 * weight) * scale,
                  opacity: (0.15 + 0.65 * weight * scale) * dimming,
                }
              : { class: 'link cut', opacity: Math.sqrt(scale) };
          return (
            <path key={ends.join()} d={`M${a.x} ${a.y}Q${bend} ${b.x} ${b.y}`} {...look}>
              <title>{`${ends.join(' and ')}: ${formatRate(bytesPerSecond)}`}</title>
            </path>
          );
        })}
        {nodes.map((node) => {
          const { x, y, dx, dy, look } = places.get(node.slot)!;
          const outage = node.state === 'serving' ? undefined : statuses[node.state];
          const isBeside = Math.abs(dx) > 0.93;
          const leads =
            !outage && player.recording.readings.at(LEADER_METRIC, node.slot, moment.timeMs) === 1;
          const reading = moment.metric === LEADER_METRIC ? undefined : node.reading;
          const status = leads ? 'leads' : outage?.word;
          const word = [status, reading && `${moment.metric} ${reading}`].filter(Boolean).join(', ');
          const colour = `var(--${outage?.colour ?? colourOf(look)})`;
          return (
            <g key={node.slot} transform={`translate(${x} ${y})`}>
              <polygon
                {...buttonProps(node)}
                points={cornersOf(look, radius)}
                style={{ stroke: colour, fill: outage ? undefined : colour }}
              />
              {outage && radius > 8 && <SignPath name={outage.sign} transform={`scale(${radius / 13})`} />}
              {(nodes.length <= MAX_NAMED_NODES ||
                (outage && outageCount <= MAX_NAMED_OUTAGES) ||
                node.slot === slot) && (
                <text
                  aria-hidden="true"
                  transform={
                    isBeside
                      ? `translate(${Math.sign(dx) * (radius + 5)} -2)`
                      : `translate(0 ${dy < 0 ? -radius - 16 : radius + 13})`
                  }
                  text-anchor={isBeside ? (dx < 0 ? 'end' : 'start') : 'middle'}
                >
                  {node.slot}
                  <tspan x="0" dy="12">
                    {hasLongLabels ? word : (status ?? reading)}
                  </tspan>
                </text>
              )}
            </g>
          );
        })}
      </svg>
    </div>
  );
}

function Rows({ player }: { player: Player }) {
  const { ref, width } = useSize<HTMLDivElement>();
  const { recording } = player;
  const { readings, startMs: zeroMs, endMs, outcomes } = recording;
  const { timeMs } = player.moment.value;
  const rows = rowsOf(recording);
  const toMs = Math.min(endMs, 1_000 * Math.ceil(player.nowMs.value / 1_000) + 1);
  const fromMs = recording.isLive ? Math.max(zeroMs, toMs - MAX_LIVE_SPAN_MS) : zeroMs;
  const picture = useMemo(() => {
    const [failure] = failuresOf(outcomes, endMs);
    return drawRows<ComponentChild>(h, { rows, readings, failure, zeroMs, fromMs, toMs, width });
  }, [rows, toMs, width]);
  const x = (width * (timeMs - fromMs)) / (toMs - fromMs);
  const chosen = rows.findIndex(({ slot }) => slot === selected.value);

  function select({ clientX, clientY }: MouseEvent) {
    const { left, top } = ref.current!.getBoundingClientRect();
    if (clientX > left) player.stopAt(fromMs + ((clientX - left) / width) * (toMs - fromMs));
    amend({ node: rows[Math.floor((clientY - top - AXIS_HEIGHT) / ROW_HEIGHT)]?.slot });
  }

  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: The list of nodes and the slider offer the same to keyboards.
    <section class="rows" tabIndex={0} aria-label="Timeline of each node" onClick={select}>
      <div ref={ref} style={{ marginLeft: `${nameWidthOf(rows)}px` }}>
        <svg
          width="100%"
          height={heightOfRows(rows)}
          role="img"
          aria-label="Outages, events and metrics that are 0 or 1"
        >
          {picture}
          {chosen >= 0 && (
            <rect class="chosen" y={AXIS_HEIGHT + chosen * ROW_HEIGHT} width="100%" height={ROW_HEIGHT} />
          )}
          <path class="playhead" d={`M${x} ${AXIS_HEIGHT}v${rows.length * ROW_HEIGHT}`} />
        </svg>
      </div>
    </section>
  );
}

export const legendOf: View['legendOf'] = (player) => {
  const links = linksAt(player.moment.value, player.recording);
  const icon = (colour: string, shape: ComponentChild) => <Icon colour={colour}>{shape}</Icon>;
  const fastest = links[0]?.bytesPerSecond;
  const entries = [
    ...groupsOf(player).map(
      (name, look) => [icon(colourOf(look), <polygon points={cornersOf(look, 6)} />), name] as const,
    ),
    fastest &&
      ([icon('soft', <path d="M-8-1.5H8v3H-8Z" />), `traffic, up to ${formatRate(fastest)}`] as const),
    links.at(-1)?.bytesPerSecond === 0 &&
      ([icon('dead', <path d="M-8-1h6v2h-6ZM2-1h6v2H2Z" />), 'cut link'] as const),
    ...flagsOf(player.recording.readings).map(
      (name, place) =>
        [icon(bandColour(place), <path d="M-8-5H8V5H-8Z" opacity={0.45} />), `${name} is 1`] as const,
    ),
    [icon('ink', <path d="M-1-7h2V7h-2Z" />), 'event'] as const,
  ];
  return entries.filter((entry) => typeof entry === 'object');
};

export { Card } from './log.tsx';
