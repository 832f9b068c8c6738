/** The card of the selected node: its pieces, rates, transfers and actions. */

import { statuses } from '@skep/contract/cluster/node-status';
import { describeParts, shortRevision } from '@skep/contract/cluster/revision-words';
import { traitsOf } from '@skep/contract/cluster/roles';
import { PieceBar } from '../files/piece-bar.tsx';
import { formatRate, formatReading, formatShare } from '../model/format.ts';
import { type NodeMoment, RATE_WINDOW_MS } from '../model/moment.ts';
import { Action, Problem } from '../shell/dialog.tsx';
import { amend } from '../shell/route.ts';
import { NodeActions } from './node-actions.tsx';
import type { Player } from './player.ts';

export function NodeCard({ player, node }: { player: Player; node: NodeMoment }) {
  const { recording, live } = player;
  const { slot, state, generation, share } = node;
  const { hasEngine } = traitsOf(slot);
  const { torrent, timeMs, rateMs, term } = player.moment.value;
  const series = recording.series.get(torrent?.infoHash ?? '')?.get(slot);
  const rateOf = (name: 'downloadedBytes' | 'uploadedBytes') =>
    series && formatRate(series.rate(name, rateMs - RATE_WINDOW_MS, rateMs));
  const detail = recording.detailAt(torrent?.infoHash, timeMs);
  const pieces = detail?.pieces.find((each) => each.slot === slot);
  const sources = detail?.links.filter(({ to }) => to === slot).slice(0, 3) ?? [];
  const current = player.isFollowing.value ? recording.nodes.get(slot) : undefined;
  // A reason can change while the state stays.
  const { reason } = current?.status.state === state ? current.status : node;
  const facts = {
    State: node.leads && state === 'serving' ? `leads, term ${term}` : statuses[state].word,
    Machine: `no. ${generation}`,
    Revision: current?.revision && shortRevision(current.revision),
    Agent: current?.agent?.version,
    Has: share !== undefined && formatShare(share),
    In: rateOf('downloadedBytes'),
    Out: rateOf('uploadedBytes'),
    'DHT nodes': current?.dhtNodes?.toString(),
    Rows: current?.index?.rows.toString(),
    Group: recording.groups.get(slot),
    Client: current?.client?.name,
  };
  const readings = [...recording.readings.lines.keys()].map((name) => {
    const value = recording.readings.at(name, slot, timeMs);
    return [name, value !== undefined && formatReading(name, value)] as const;
  });
  const holding = current?.torrents.find(({ infoHash }) => infoHash === torrent?.infoHash);
  return (
    <section class="card" aria-label={slot}>
      <h2>
        {slot}
        <Action kind="plain" onClick={() => amend({ node: undefined })}>
          Close
        </Action>
      </h2>
      {current && (
        <p>
          {[
            current.address && current.address.host + (hasEngine ? `:${current.address.port}` : ''),
            current.publicAddress && `public ${current.publicAddress}`,
            current.machine,
            current.placement?.zone,
          ]
            .filter(Boolean)
            .join(', ')}
        </p>
      )}
      {pieces && <PieceBar pieces={pieces} label={`The pieces that ${slot} has`} />}
      <dl class="facts">
        {[...Object.entries(facts), ...readings].map(
          ([name, value]) =>
            value && (
              <div key={name}>
                <dt>{name}</dt> <dd>{value}</dd>
              </div>
            ),
        )}
      </dl>
      {sources.length > 0 && (
        <p>
          Gets{' '}
          {sources
            .map(({ from = 'outside', bytesPerSecond }) => `${formatRate(bytesPerSecond)} from ${from}`)
            .join(', ')}
          .
        </p>
      )}
      {reason && <p class={`in-${statuses[state].colour}`}>{reason}</p>}
      {current?.stop === 'pending' && (
        <p>An operator has asked to stop it. The node has not confirmed that yet.</p>
      )}
      {current?.outdated && <p>Outdated (changed: {describeParts(current.outdated)}).</p>}
      {current?.suspectedBy && <p>Suspected by {current.suspectedBy.join(', ')}.</p>}
      <Problem text={holding?.message} />
      {live && state !== 'missing' && <NodeActions player={player} node={node} />}
    </section>
  );
}
