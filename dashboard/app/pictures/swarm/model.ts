/** The swarm at one moment: its groups of peers, and the uploads between them. */

import type { ChokeReason, ClusterSpec } from '@skep/contract';
import type { StatusName } from '@skep/contract/cluster/node-status';
import { isTorrentPeer } from '@skep/contract/cluster/roles';
import { type Moment, RATE_WINDOW_MS } from '../../model/moment.ts';
import type { Detail, Recording } from '../../model/recording.ts';
import { cached } from '../shared.ts';

type Figure = 'downloadRate' | 'uploadRate' | 'downloadedBytes' | 'uploadedBytes';

/** Rates are in bytes per second. */
export interface Member extends Partial<Record<Figure, number>> {
  /** A slot, or `slot/host` for an attacker's fake identity. */
  readonly name: string;
  /** The part of the file that it has, or had when it left. */
  readonly share?: number | undefined;
  readonly state: StatusName | 'left';
}

/** Peers that the picture shows together. */
export interface Band {
  readonly kind: 'seeds' | 'others' | 'group' | 'fakes';
  /** A plural noun, such as "free riders". */
  readonly name: string;
  /** Selects the shape and the colour of a group. */
  readonly look: number;
  readonly members: Member[];
}

export interface Flow {
  readonly from: string;
  readonly to: string;
  readonly bytesPerSecond: number;
  /** Unknown if the sender is another client. */
  readonly reason?: ChokeReason;
}

export interface Swarm {
  readonly bands: readonly Band[];
  /** Fastest first. */
  readonly flows: readonly Flow[];
  readonly detail: Detail | undefined;
}

export const isFake = (name: string) => name.includes('/');
/** The slot behind a name. */
export const ownerOf = (name: string) => name.split('/')[0]!;
export const sumOf = (members: readonly Member[], figure: Figure | 'share') =>
  members.reduce((sum, member) => sum + (member[figure] ?? 0), 0);
/** The mean over the members that hold the file. It is NaN if none does. */
export const shareOf = ({ members }: Band) =>
  sumOf(members, 'share') / members.filter(({ share }) => share !== undefined).length;

const noDetail = { pieces: [], links: [] };

/**
 * Skep's peers report their own uploads. Those of other clients are known from the receivers. A detail lasts for
 * many frames, and the picture redraws its links only for a new `flows`.
 */
const trafficOf = cached(({ pieces, links }: Pick<Detail, 'pieces' | 'links'>) => {
  const queues = new Map(pieces.flatMap(({ slot, queue }) => (queue ? [[slot, queue]] : [])));
  const flows: Flow[] = [
    ...[...queues].flatMap(([from, { served }]) =>
      served.map(({ peer, ...rest }) => ({ from, to: peer, ...rest })),
    ),
    ...links.flatMap(({ from, ...rest }) =>
      from === undefined || queues.has(from) ? [] : { from, ...rest },
    ),
  ].sort((a, b) => b.bytesPerSecond - a.bytesPerSecond);
  const waiting = [...queues.values()].flatMap((queue) => Object.values(queue.waiting).flat().filter(isFake));
  return { flows, fakes: [...new Set([...flows.map(({ to }) => to).filter(isFake), ...waiting])].sort() };
});

/** A recorded run knows only the names of its groups. */
function nameOf(group: string, spec: ClusterSpec | undefined): string {
  const { attack, client, strategy, nat } = spec?.groups?.[group] ?? {};
  if (attack === 'free-ride') return 'free riders';
  if (attack !== undefined) return `${attack.replace('sybil', 'Sybil')} attackers`;
  const words = group.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const traits = [client !== group && client, strategy?.split('/').at(-1), nat && `${nat} NAT`].filter(
    Boolean,
  );
  return `“${words}” peers${traits.length > 0 ? ` (${traits.join(', ')})` : ''}`;
}

export function swarmOf({ nodes, torrent, timeMs, rateMs }: Moment, recording: Recording): Swarm {
  const detail = recording.detailAt(torrent?.infoHash, timeMs);
  const { flows, fakes } = trafficOf(detail ?? noDetail);
  const band = (kind: Band['kind'], name: string, look = 0): Band => ({ kind, name, look, members: [] });
  const names = [...new Set(recording.groups.values())].filter((name) => name !== 'others').sort();
  const groups = new Map(
    names.map((name, look) => [name, band('group', nameOf(name, recording.spec), look)]),
  );
  const seeds = band('seeds', 'seeds');
  const others = band('others', names.length > 0 ? 'others' : 'downloaders');
  for (const { slot, state, share, isSeed } of nodes) {
    if (!isTorrentPeer(slot)) continue;
    const series = recording.series.get(torrent?.infoHash ?? '')?.get(slot);
    // A peer that has finished and left must still count, or its group would seem to fall back.
    const hasLeft = series !== undefined && !series.isHeldAt(timeMs);
    (isSeed ? seeds : (groups.get(recording.groups.get(slot) ?? '') ?? others)).members.push({
      name: slot,
      share: hasLeft ? series.at('haveBytes', timeMs)! / (torrent!.lengthBytes || Infinity) : share,
      state: hasLeft && state === 'serving' ? 'left' : state,
      downloadRate: series?.rate('downloadedBytes', rateMs - RATE_WINDOW_MS, rateMs),
      uploadRate: series?.rate('uploadedBytes', rateMs - RATE_WINDOW_MS, rateMs),
      downloadedBytes: series?.at('downloadedBytes', timeMs),
      uploadedBytes: series?.at('uploadedBytes', timeMs),
    });
  }
  const crowd = band('fakes', 'fake identities');
  const bands = [seeds, others, ...groups.values(), crowd];
  const real = bands.flatMap(({ members }) => members);
  // Fake identities report nothing. They share the data that was sent, but that no real peer received.
  const restOf = (sent: Figure, received: Figure) =>
    Math.max(0, sumOf(real, sent) - sumOf(real, received)) / fakes.length;
  const downloadRate = restOf('uploadRate', 'downloadRate');
  const downloadedBytes = restOf('uploadedBytes', 'downloadedBytes');
  for (const name of fakes) crowd.members.push({ name, state: 'serving', downloadRate, downloadedBytes });
  return { bands: bands.filter(({ members }) => members.length > 0), flows, detail };
}

/** Counts the upload slots that a band holds, by the senders' reasons. The most common reason comes first. */
export function reasonsOf({ members }: Band, flows: readonly Flow[]): [ChokeReason, number][] {
  const names = new Set(members.map(({ name }) => name));
  const counts = new Map<ChokeReason, number>();
  for (const { to, reason } of flows)
    if (reason && names.has(to)) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1]);
}
