/** The picture of the cluster at the playhead. */

import { statuses } from '@skep/contract/cluster/node-status';
import { isPeerOrProgram } from '@skep/contract/cluster/roles';
import { numberOf } from '@skep/contract/cluster/slot-names';
import { countWhile } from '@skep/contract/study/readings';
import { useMemo } from 'preact/hooks';
import { isOpen, type Moment, type NodeMoment } from '../model/moment.ts';
import type { Recording } from '../model/recording.ts';
import { useSize } from '../shell/hooks.ts';
import { SignPath } from '../shell/sign.tsx';
import {
  CanvasCells,
  Cells,
  MAX_DETAILED_CELLS,
  peersPerCell,
  representatives,
  Transfers,
} from './cells.tsx';
import { type Layout, layOut, type Point, pair, polar, shortOf } from './comb.ts';
import { buttonProps } from './node-button.ts';
import type { Player } from './player.ts';
import { angleOf, Ring, Rope } from './ring.tsx';

const MAX_INDEX_NODES = 6;

export function Picture({ player }: { player: Player }) {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const moment = player.moment.value;
  const nodesOf = (wanted: string) => moment.nodes.filter(({ role }) => role === wanted);
  const [members, index] = [nodesOf('bootstrap'), nodesOf('index')];
  const all = moment.nodes.filter(({ role }) => isPeerOrProgram(role));
  const peers = representatives(all);
  const layout = useMemo(
    () => layOut(width, height, members.length, peers.length),
    [width, height, members.length, peers.length],
  );
  const { centre, ringRadius, cellRadius, isSmall } = layout;
  const isDetailed = all.length <= MAX_DETAILED_CELLS;
  const apiPlace = isSmall
    ? { x: width - 46, y: 16 }
    : polar({ ...centre, x: centre.x + 40 }, 1.17 * ringRadius, -0.94);
  const places = new Map<string | undefined, Point>([
    ...members.map(
      ({ slot }, place) => [slot, polar(centre, ringRadius, angleOf(place, members.length))] as const,
    ),
    ...(isDetailed ? peers : []).map(({ slot }, place) => [slot, layout.cells[place]!] as const),
  ]);
  const links = player.recording.detailAt(moment.torrent?.infoHash, moment.timeMs)?.links ?? [];
  return (
    <div ref={ref} class={isSmall ? 'picture small' : 'picture'}>
      {width > 0 && !isDetailed && (
        <CanvasCells peers={peers} layout={layout} width={width} height={height} />
      )}
      {width > 0 && (
        <svg
          width={width}
          height={height}
          role="group"
          aria-label="Bootstrap nodes in a ring, around a honeycomb of peers"
        >
          <Rope members={members} layout={layout} moment={moment} />
          {isDetailed && <Cells peers={peers} layout={layout} />}
          {isDetailed && moment.spread.downloadRate > 0 && (
            <Transfers
              links={links}
              cellRadius={cellRadius}
              placeOf={(slot) => places.get(slot)}
              timeMs={moment.timeMs}
            />
          )}
          <ControlApi moment={moment} layout={layout} places={places} at={apiPlace} />
          <Ring
            members={members}
            layout={layout}
            moment={moment}
            leaseLeft={leaseLeft(player.recording, moment.timeMs)}
          />
          <IndexNodes nodes={index.slice(0, isSmall ? 2 : MAX_INDEX_NODES)} layout={layout} />
          {peers !== all && (
            <text class="note" x={isSmall ? 0 : 4} y={height - 6}>
              One cell is {peersPerCell(all.length)} peers, sorted by state.
            </text>
          )}
        </svg>
      )}
    </div>
  );
}

/** The page knows the lease's expiry only for the time in which it was open. Otherwise it draws a full lease. */
function leaseLeft({ leases, spec }: Recording, timeMs: number): number {
  const lease = leases[countWhile(leases, ({ atMs }) => atMs <= timeMs) - 1];
  return lease && spec ? Math.min(1, Math.max(0.02, (lease.untilMs - timeMs) / spec.leaseMs)) : 1;
}

interface ControlApiProps {
  readonly at: Point;
  readonly moment: Moment;
  readonly layout: Layout;
  readonly places: ReadonlyMap<string | undefined, Point>;
}

/** The control API grants the leader its lease, and starts replacements. */
function ControlApi({ at, moment: { leader, healings, timeMs }, layout, places }: ControlApiProps) {
  const holder = places.get(leader);
  const healing = healings.findLast(
    (each) => isOpen(each, timeMs) && (each.steps.decided ?? Infinity) <= timeMs,
  );
  const started = places.get(healing?.slot);
  const line = (to: Point, look: string, label: string) => {
    const distance = Math.hypot(to.x - at.x, to.y - at.y);
    const { x, y } = shortOf(to, at, Math.min(distance / 2, 96));
    return (
      <g class={look}>
        <path d={`M${pair(at)}L${pair(shortOf(at, to, layout.nodeRadius + 11))}`} />
        {distance > 120 && !layout.isSmall && (
          <text x={x} y={y + 4}>
            {label}
          </text>
        )}
      </g>
    );
  };
  return (
    <g class="control-api">
      {holder && line(holder, 'grant', 'lease')}
      {started && line(started, 'order', 'starts it')}
      <rect x={at.x - 44} y={at.y - 14} width="88" height="28" rx="7" />
      <text x={at.x} y={at.y + 4.5}>
        Control API
      </text>
    </g>
  );
}

function IndexNodes({
  nodes,
  layout: { centre, ringRadius, isSmall },
}: {
  nodes: NodeMoment[];
  layout: Layout;
}) {
  if (nodes.length === 0) return null;
  const left = isSmall ? 18 : Math.max(20, centre.x - ringRadius - 110);
  const top = isSmall ? 36 : centre.y - ringRadius;
  return (
    <g>
      <text class="note" x={left - 15} y={top - 23}>
        Index
      </text>
      {nodes.map((node, place) => (
        <g
          key={node.slot}
          class={`member is-${statuses[node.state].colour}`}
          transform={`translate(${left + 42 * (place % 2)} ${top + 42 * (place >> 1)})`}
        >
          <circle r="20" {...buttonProps(node)} />
          <g aria-hidden="true">
            <rect class="disc" x="-15" y="-15" width="30" height="30" rx="7" />
            {node.state === 'serving' ? (
              <text class="face" y="4.5" font-size="13">
                {numberOf(node.slot)}
              </text>
            ) : (
              <SignPath name={statuses[node.state].sign} transform="scale(1.3)" />
            )}
          </g>
        </g>
      ))}
    </g>
  );
}
