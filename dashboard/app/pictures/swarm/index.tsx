/** The Swarm view: the peers in their groups, the uploads between them, and the reasons for those. */
import type { ChokeReason, UploadQueue } from '@skep/contract';
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { selected, toggleSelected } from '../../cluster/node-button.ts';
import type { View } from '../../cluster/view.ts';
import { countOf, formatRate } from '../../model/format.ts';
import { useSize } from '../../shell/hooks.ts';
import { freshContext, palette } from '../../shell/theme.ts';
import { Bars, Icon } from '../parts.tsx';
import { ageNotice, cached } from '../shared.ts';
import { drawLinks, drawPeers, MAX_LINKS } from './draw.ts';
import { layOutBands, lookOf } from './layout.ts';
import { type Band, isFake, ownerOf, reasonsOf, type Swarm, swarmOf } from './model.ts';
import { capital, figuresOf, servedWords, titleOf, waitingWords, wordsOf } from './words.ts';

/** All parts of the view share one swarm per moment. */
const swarmAt = cached(swarmOf);

export const headlineOf: View['headlineOf'] = ({ moment, recording }) => [
  ...wordsOf(swarmAt(moment.value, recording)),
  ageNotice(moment.value, recording),
];

export const Picture: View['Picture'] = ({ player }) => {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const [links, peers] = [useRef<HTMLCanvasElement>(null), useRef<HTMLCanvasElement>(null)];
  const swarm = swarmAt(player.moment.value, player.recording);
  const { bands, flows } = swarm;
  const names = bands.map(({ name, look, members }) => [name, look, members.map((each) => each.name)]).join();
  const layout = useMemo(() => layOutBands(bands, width, height - 8), [names, width, height]);
  const scene = { swarm, layout, selected: selected.value, colour: palette.value };
  useLayoutEffect(
    () => drawLinks(freshContext(links.current!, width, height), scene),
    [flows, layout, scene.selected, scene.colour],
  );
  useLayoutEffect(() => drawPeers(freshContext(peers.current!, width, height), scene));

  function select({ offsetX, offsetY }: MouseEvent) {
    for (const [name, { x, y, radius }] of layout.places)
      if (Math.hypot(x - offsetX, y - offsetY) < 1.4 * radius) return toggleSelected(ownerOf(name));
  }

  // The list of nodes and the card offer the same to keyboards and screen readers.
  const label = `${bands.map(titleOf).join(', ')}. Arrows show ${countOf(flows.length, 'upload')} between them.`;
  return (
    <div ref={ref} class="picture swarm">
      <canvas ref={links} />
      <canvas ref={peers} role="img" aria-label={label} onClick={select} />
      {layout.titles.map((top, place) => (
        <p key={place} style={{ top: `${top}px` }}>
          <b>{titleOf(bands[place]!)}</b> <span>{figuresOf(bands[place]!, width < 480)}</span>
        </p>
      ))}
    </div>
  );
};

function shapeOf(band: Band) {
  const { corners, colour } = lookOf(band);
  return (
    <Icon colour={colour}>
      <polygon points={corners.map(({ x, y }) => `${6 * x},${6 * y}`).join(' ')} />
    </Icon>
  );
}

const arrowOf = (colour: string) => (
  <Icon colour={colour}>
    <path d="M-8-1H1V-4L8 0 1 4V1H-8Z" />
  </Icon>
);

export const legendOf: View['legendOf'] = ({ moment, recording }) => {
  const { bands, flows } = swarmAt(moment.value, recording);
  const slot = selected.value;
  const shapes = bands
    .filter(({ kind }) => kind === 'group' || kind === 'fakes')
    .map(
      (band) =>
        [
          shapeOf(band),
          band.kind === 'fakes' ? 'fake identity, solid while it gets data' : band.name,
        ] as const,
    );
  if (slot?.startsWith('peer'))
    return [
      ...shapes,
      [arrowOf('ink'), `${slot} uploads`],
      ['┄', 'waits (choked)'],
      [arrowOf('honey'), 'it downloads'],
    ];
  const which = flows.length > MAX_LINKS ? `the ${MAX_LINKS} fastest uploads` : 'upload';
  return [...shapes, [arrowOf('honey'), `${which}: wider is faster`]];
};

export const Card: View['Card'] = ({ player }) => {
  const { bands, flows, detail } = swarmAt(player.moment.value, player.recording);
  const slot = selected.value;
  const queue = detail?.pieces.find((each) => each.slot === slot)?.queue;
  const card = useMemo(
    () =>
      queue ? (
        <Queue slot={slot!} queue={queue} bands={bands} />
      ) : (
        <Reasons slot={slot} bands={bands} flows={flows} />
      ),
    [flows, slot, bands.length],
  );
  return <div class="card reasons">{card}</div>;
};

function Reasons({ slot, bands, flows }: Omit<Swarm, 'detail'> & { slot: string | undefined }) {
  return (
    <>
      <h2>Why they hold upload places</h2>
      {bands.map((band, place) => {
        const { colour } = lookOf(band);
        const bars = reasonsOf(band, flows).map(
          ([reason, count]) => [servedWords[reason]!, count, colour] as const,
        );
        return (
          bars.length > 0 && (
            <div key={place}>
              <h3>
                {shapeOf(band)} {capital(band.name)}
              </h3>
              <Bars bars={bars} total={flows.length} />
            </div>
          )
        );
      })}
      <p>
        {slot
          ? `${slot} has reported no upload queue for this moment.`
          : 'Select a peer to see which peers it serves, which it makes wait, and why.'}
      </p>
    </>
  );
}

/** `peers 4, 7; 12 fake identities`. */
function listOf(names: readonly string[]): string {
  const real = names.filter((name) => !isFake(name)).map((name) => name.replace('peer-', ''));
  const fakes = names.length - real.length;
  const peers = `peer${real.length > 1 ? 's' : ''} ${real.sort((a, b) => +a - +b).join(', ')}`;
  const parts = [real.length > 0 && peers, fakes > 0 && countOf(fakes, 'fake identity', 'fake identities')];
  return parts.filter(Boolean).join('; ');
}

function Queue({ slot, queue, bands }: { slot: string; queue: UploadQueue; bands: readonly Band[] }) {
  const waiting = Object.entries(queue.waiting) as [ChokeReason, string[]][];
  return (
    <>
      <h2>
        {slot} serves {queue.served.length || 'nobody'}
      </h2>
      <ul class="served">
        {queue.served.map(({ peer, reason, bytesPerSecond }, place) => {
          const band = bands.find(({ members }) => members.some(({ name }) => name === peer));
          return (
            <li key={place}>
              <span>
                {band && shapeOf(band)} {isFake(peer) ? `fake of ${ownerOf(peer)}` : peer}
              </span>
              <span>{servedWords[reason]}</span>
              <span>{formatRate(bytesPerSecond)}</span>
            </li>
          );
        })}
      </ul>
      {waiting.length > 0 && <h2>It makes {waiting.flatMap(([, peers]) => peers).length} wait</h2>}
      {waiting.map(([reason, peers]) => (
        <p key={reason}>
          <b>{waitingWords[reason]}:</b> {listOf(peers)}.
        </p>
      ))}
    </>
  );
}
