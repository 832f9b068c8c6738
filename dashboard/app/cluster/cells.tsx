/** The honeycomb of peers. Each cell fills up with the peer's part of the torrent. */

import type { Link } from '@skep/contract';
import { statuses } from '@skep/contract/cluster/node-status';
import { numberOf } from '@skep/contract/cluster/slot-names';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { NodeMoment } from '../model/moment.ts';
import { hexagon } from '../shell/sign.tsx';
import { freshContext, palette, prefersStillness } from '../shell/theme.ts';
import { along, bendOf, type Layout, type Point, pair } from './comb.ts';
import { buttonProps, selected, toggleSelected, wordOf } from './node-button.ts';

/** Above this number of peers, a canvas draws bare cells. */
export const MAX_DETAILED_CELLS = 60;
/** Above this number of peers, each cell stands for several peers in the same state. */
const MAX_CELLS = 300;
const MAX_DOTS = 14;

export const peersPerCell = (peerCount: number) => Math.max(1, Math.ceil(peerCount / MAX_CELLS));

/** Returns one peer per cell. A peer in trouble stands for its group, so that it cannot vanish among the others. */
export function representatives(peers: readonly NodeMoment[]): readonly NodeMoment[] {
  const size = peersPerCell(peers.length);
  if (size === 1) return peers;
  // Sorting plain numbers is several times faster than sorting the peers.
  const serving = peers.filter(({ state }) => state === 'serving');
  const keys = new Float64Array(serving.length);
  for (let place = 0; place < keys.length; place++)
    keys[place] = Math.round(1_000 * (1 - (serving[place]!.share ?? -1))) * keys.length + place;
  const sorted = peers.filter(({ state }) => state !== 'serving');
  for (const key of keys.sort()) sorted.push(serving[key % keys.length]!);
  return sorted.filter((_, place) => place % size === 0);
}

interface CellsProps {
  readonly peers: readonly NodeMoment[];
  readonly layout: Layout;
}

export function Cells({ peers, layout: { cells, cellRadius } }: CellsProps) {
  const radius = cellRadius - Math.min(2.5, cellRadius / 12);
  const shape = hexagon(radius);
  const hasWords = cellRadius >= 22;
  const fontSize = Math.min(14, Math.max(9, 0.36 * cellRadius));
  return (
    <g class="cells" font-size={fontSize}>
      {peers.map((node, place) => {
        const isWell = node.state === 'serving';
        const level = `inset(${(100 * (1 - (node.share ?? 0))).toFixed(1)}% 0 0)`;
        const word = hasWords ? wordOf(node) : '';
        const words = (
          <>
            <text y={word ? -1 : fontSize / 3}>{numberOf(node.slot)}</text>
            <text class="word" y={fontSize}>
              {word}
            </text>
          </>
        );
        // The words appear twice, so that they have the right colour both above and below the level.
        return (
          <g
            key={node.slot}
            class={`cell is-${statuses[node.state].colour}`}
            transform={`translate(${pair(cells[place]!)})`}
          >
            <path d={shape} {...buttonProps(node)} />
            <g aria-hidden="true">
              <path class="empty" d={shape} />
              {words}
              <g class={isWell ? 'honey' : 'honey faded'} style={{ clipPath: level }}>
                <path d={shape} />
                {isWell && words}
              </g>
              <path class="edge" d={shape} />
            </g>
          </g>
        );
      })}
    </g>
  );
}

interface TransfersProps {
  readonly links: readonly Link[];
  readonly placeOf: (slot: string | undefined) => Point | undefined;
  readonly cellRadius: number;
  readonly timeMs: number;
}

/** Draws a moving dot on the fastest transfers, and lines for the fastest of the selected peer. */
export function Transfers({ links, placeOf, cellRadius, timeMs }: TransfersProps) {
  const drawn = links.flatMap(({ from, to }) => {
    const [a, b] = [placeOf(from), placeOf(to)];
    return a && b && from !== to ? { from, to, a, b } : [];
  });
  const own = (['from', 'to'] as const).flatMap((end) =>
    drawn.filter((link) => link[end] === selected.value).slice(0, 3),
  );
  const dotted = prefersStillness.value ? [] : drawn.slice(0, MAX_DOTS);
  return (
    <g class="transfers">
      {own.map(({ from, to, a, b }) => {
        const cut = (0.55 * cellRadius) / Math.hypot(a.x - b.x, a.y - b.y);
        const end = along(a, b, 1 - cut);
        return (
          <g key={`${from} ${to}`}>
            <path d={`M${pair(along(a, b, cut))}Q${pair(bendOf(a, b))} ${pair(end)}`} />
            <circle class="end" cx={end.x} cy={end.y} r="3.6" />
          </g>
        );
      })}
      {dotted.map(({ from = '', to, a, b }) => {
        const part = (timeMs / 2_000 + 0.37 * (numberOf(from) || 0) + 0.61 * numberOf(to)) % 1;
        const { x, y } = along(a, b, part * part * (3 - 2 * part));
        return <circle key={`${from}>${to}`} cx={x} cy={y} r="3.2" opacity={7 * Math.min(part, 1 - part)} />;
      })}
    </g>
  );
}

export function CanvasCells({
  peers,
  layout,
  width,
  height,
}: CellsProps & { width: number; height: number }) {
  const ref = useRef<HTMLCanvasElement>(null);
  const { cells, cellRadius } = layout;
  const colour = palette.value;
  const chosen = selected.value;
  useLayoutEffect(() => {
    const context = freshContext(ref.current!, width, height);
    const radius = 0.9 * cellRadius;
    const trace = (place: number, share: number) => traceCell(context, cells[place]!, radius, share);
    const fill = (name: string, shareOf: (node: NodeMoment) => number) => {
      context.beginPath();
      for (let place = 0; place < peers.length; place++) trace(place, shareOf(peers[place]!));
      context.fillStyle = colour(name);
      context.fill();
    };
    fill('cell', ({ share }) => Number(share !== 1));
    fill('honey', ({ share = 0 }) => share);
    for (const name of ['dead', 'doubt', 'new'])
      fill(name, ({ state }) => Number(statuses[state].colour === name));
    const place = peers.findIndex(({ slot }) => slot === chosen);
    if (place < 0) return;
    context.beginPath();
    trace(place, 1);
    context.closePath();
    Object.assign(context, { strokeStyle: colour('ink'), lineWidth: 2 }).stroke();
  });

  function select({ offsetX, offsetY }: MouseEvent) {
    const place = cells.findIndex(({ x, y }) => Math.hypot(x - offsetX, y - offsetY) < 0.9 * cellRadius);
    if (peers[place]) toggleSelected(peers[place].slot);
  }

  // The list of nodes offers the same to keyboards and screen readers.
  return <canvas ref={ref} style={{ width: `${width}px`, height: `${height}px` }} onClick={select} />;
}

/** Adds the lower part of a hexagon to the path. */
function traceCell(context: CanvasRenderingContext2D, { x, y }: Point, radius: number, share: number): void {
  if (share === 0) return;
  const level = 1 - 2 * share;
  const side = (Math.sqrt(3) / 2) * radius;
  const half = side * Math.min(1, 2 - 2 * Math.abs(level));
  context.moveTo(x - half, y + level * radius);
  context.lineTo(x + half, y + level * radius);
  if (level < -0.5) context.lineTo(x + side, y - radius / 2);
  if (level < 0.5) context.lineTo(x + side, y + radius / 2);
  context.lineTo(x, y + radius);
  if (level < 0.5) context.lineTo(x - side, y + radius / 2);
  if (level < -0.5) context.lineTo(x - side, y - radius / 2);
}
