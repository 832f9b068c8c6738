/** The bootstrap nodes and the rope between them. */
import { statuses } from '@skep/contract/cluster/node-status';
import { numberOf } from '@skep/contract/cluster/slot-names';
import { formatDuration } from '../model/format.ts';
import type { Moment, NodeMoment } from '../model/moment.ts';
import { prefersStillness } from '../shell/theme.ts';
import { arc, type Layout, pair, polar } from './comb.ts';
import { buttonProps, wordOf } from './node-button.ts';

const TOP = -Math.PI / 2;
const origin = { x: 0, y: 0 };
/** A larger ring names only the nodes that do not simply serve. */
const MAX_NAMED = 9;
/** The arcs around a new machine stand for stop, start, join and serve. */
const replacementSteps: Partial<Record<string, number>> = { ending: 0, starting: 1, joining: 2 };

export const angleOf = (place: number, count: number) => TOP + (2 * Math.PI * place) / count;

interface RingProps {
  readonly members: readonly NodeMoment[];
  readonly layout: Layout;
  readonly moment: Moment;
  /** The part of the lease that is left. */
  readonly leaseLeft: number;
}

export function Rope({
  members,
  layout: { centre, ringRadius, nodeRadius },
  moment,
}: Omit<RingProps, 'leaseLeft'>) {
  const gap = Math.min((nodeRadius + 9) / ringRadius, Math.PI / members.length);
  const ropes = members.map((member, place) => {
    const [from, to] = [angleOf(place, members.length) + gap, angleOf(place + 1, members.length) - gap];
    const isWhole = member.state === 'serving' && members[(place + 1) % members.length]!.state === 'serving';
    // The dot stands for the probes with which the members watch each other.
    const part = (moment.timeMs / 1_400 + place * 0.37) % 1;
    const { x, y } = polar(centre, ringRadius, from + part * (to - from));
    const hasProbe = member.state === 'serving' && members.length > 1 && !prefersStillness.value;
    return (
      <g key={member.slot} class={isWhole ? 'rope' : 'rope broken'}>
        <path d={arc(centre, ringRadius, from, to)} />
        {hasProbe && (
          <circle cx={x} cy={y} r="2.4" opacity={isWhole ? 8 * Math.min(part, 1 - part) : 1.2 - 1.6 * part} />
        )}
      </g>
    );
  });
  return <g>{ropes}</g>;
}

export function Ring({ members, layout, moment, leaseLeft }: RingProps) {
  const { centre, ringRadius, nodeRadius: r, isSmall } = layout;
  const nodes = members.map((node, place) => {
    const angle = angleOf(place, members.length);
    const isDead = node.state === 'dead' || node.state === 'down';
    const side = isSmall || Math.abs(Math.cos(angle)) < 0.2 ? 0 : Math.sign(Math.cos(angle));
    const isAbove = Math.sin(angle) < 0;
    const nameY = side !== 0 ? -2 : isAbove ? -r - (isSmall ? 21 : 27) : r + (isSmall ? 17 : 20);
    const label = { x: side * (r + 16), 'text-anchor': ['end', 'middle', 'start'][side + 1] };
    const step = replacementSteps[node.life ?? ''];
    const look = node.leads && node.state === 'serving' ? 'leads' : statuses[node.state].colour;
    return (
      <g
        key={node.slot}
        class={`member is-${look}`}
        transform={`translate(${pair(polar(centre, ringRadius, angle))})`}
      >
        <circle r={Math.max(20, r)} {...buttonProps(node)} />
        <g aria-hidden="true">
          <circle class="disc" r={r} />
          {node.leads && (
            <path class="lease" d={arc(origin, r + 5.5, TOP, TOP + 2 * Math.PI * leaseLeft - 0.01)} />
          )}
          {step !== undefined &&
            [0, 1, 2, 3].map((quarter) => {
              const from = TOP + (quarter * Math.PI) / 2 + 0.13;
              const look = quarter < step ? 'past' : quarter === step ? 'now' : '';
              return (
                <path key={quarter} class={`quarter ${look}`} d={arc(origin, r + 6, from, from + 1.31)} />
              );
            })}
          {isDead ? (
            <path class="cross" d="M-7-7 7 7M7-7-7 7" transform={`scale(${r / 21})`} />
          ) : (
            <text class="face" y={0.27 * r} font-size={0.78 * r}>
              {numberOf(node.slot)}
            </text>
          )}
          {(members.length <= MAX_NAMED || wordOf(node) !== '') && (
            <>
              <text class="name" {...label} y={nameY}>
                {node.slot}
              </text>
              <text class="said" {...label} y={nameY + (isSmall ? 12 : 16)}>
                {captionOf(node, moment, isSmall)}
              </text>
            </>
          )}
        </g>
      </g>
    );
  });
  return <g>{nodes}</g>;
}

function captionOf(node: NodeMoment, { term, timeMs }: Moment, isSmall: boolean): string {
  if (node.state === 'serving' && node.leads) return `leads, term ${term}`;
  if (node.state === 'serving') return node.generation > 1 ? 'new machine' : '';
  if (isSmall) return wordOf(node);
  if (node.state === 'suspected') return `suspected for ${formatDuration(timeMs - node.sinceMs)}`;
  return node.generation > 1 && node.state === 'starting' ? 'replacement starting' : wordOf(node);
}
