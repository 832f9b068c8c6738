/** The sentence that says what matters now, and a second one with the background. */

import { type StatusName, statuses } from '@skep/contract/cluster/node-status';
import { traitsOf } from '@skep/contract/cluster/roles';
import type { Healing } from '@skep/contract/events/story';
import { faultWords, stateDuring } from '@skep/contract/faults/kinds';
import { countOf, formatDuration, formatShare } from './format.ts';
import { isOpen, type Moment, type NodeMoment } from './moment.ts';

/** How long a finished healing stays in the headline. */
const NEWS_MS = 8_000;

export type Words = readonly [headline: string, ...background: (string | undefined)[]];

export const headlineOf = (moment: Moment): Words => [...mainWords(moment), downloadWords(moment)];

/** Completes "The leader …" or "peer-3 …". */
export function fateOf({ cause, steps }: Healing): string {
  if (cause === 'operator') return 'was redeployed';
  if (cause !== 'unknown') return `was ${faultWords(cause)}`;
  return steps.suspected === undefined ? 'died' : 'fell silent';
}

const leaderWords = ({ leader }: Moment) =>
  `${leader === 'watchdog' ? 'The control API' : (leader ?? 'Nobody')} leads.`;

function mainWords(moment: Moment): Words {
  const { nodes, healings, timeMs } = moment;
  if (moment.isDeleting) return ['The cluster is shutting down.'];
  const open = healings.filter((healing) => isOpen(healing, timeMs));
  const troubled = nodes.filter(({ state }) => state !== 'serving' && state !== 'finished');
  const healing = open.findLast(({ wasLeader }) => wasLeader) ?? open.at(-1);
  const subject = nodes.find(({ slot }) => slot === healing?.slot);
  if (healing && subject && !['paused', 'cut', 'suspected'].includes(subject.state)) {
    const [headline, background] = healingWords(healing, subject, moment);
    const others =
      open.length > 1 ? ` ${countOf(open.length - 1, 'other node is', 'other nodes are')} down too.` : '';
    return [headline, background + others];
  }
  const odd =
    troubled.find(({ state }) => statuses[state].outlook === 'trouble') ??
    troubled.find(({ state }) => state !== 'starting');
  if (troubled.length > 1 && troubled.every(({ state }) => state === 'cut'))
    return [`${troubled.length} nodes are cut off.`, leaderWords(moment)];
  if (odd) return troubleWords(odd, troubled.length);
  const isNew = moment.term === 0;
  if (isNew || troubled.length > 1) {
    const serving = `${nodes.length - troubled.length} of ${countOf(nodes.length, 'node')} serve.`;
    return [isNew ? 'The cluster is starting.' : `${troubled.length} nodes are starting.`, serving];
  }
  if (troubled[0]) return [`${troubled[0].slot} is starting.`, leaderWords(moment)];
  if (moment.leader === undefined) return ['Nobody leads. The ring must elect a leader.'];
  const [fault] = moment.faults;
  if (fault) {
    const subject = fault.slots.length > 1 ? `${fault.slots.length} nodes were` : `${fault.slots[0]} was`;
    return [`${subject} ${faultWords(fault)}.`, `That ends in ${formatDuration(fault.untilMs - timeMs)}.`];
  }
  return calmWords(moment);
}

function healingWords(healing: Healing, { slot, state, life }: NodeMoment, moment: Moment): Words {
  const event = `${healing.wasLeader ? 'The leader' : slot} ${fateOf(healing)}`;
  const progress =
    life === 'failed'
      ? `The replacement for ${slot} could not start.`
      : progressWords(healing, state, moment);
  if (life === 'killed') return [`${event}, and no other node knows it yet.`, ''];
  if (!healing.wasLeader) return [`${event}.`, progress];
  if (moment.leader !== undefined)
    return [`${event}. ${leaderWords(moment).replace('.', ' now.')}`, progress];
  const ring = moment.nodes.filter(({ role }) => role === 'bootstrap');
  return 2 * ring.filter((member) => member.state === 'serving').length > ring.length
    ? [`${event}. The others elect a new one.`, '']
    : [`${event}. Too few are left to elect a new one.`, 'The control API will step in.'];
}

function progressWords(
  { slot, refusedMs = Infinity }: Healing,
  state: StatusName,
  { timeMs, faults }: Moment,
): string {
  if (state === 'dead')
    return refusedMs <= timeMs
      ? 'Its replacement must wait, because there were too many in the last minute.'
      : `No replacement for ${slot} has been ordered yet.`;
  const isCut = faults.some((fault) => stateDuring(fault) === 'cut off' && fault.slots.includes(slot));
  return `A replacement for ${slot} is starting${isCut ? ', but it is cut off too' : ''}.`;
}

/** Says how to bring back the first node that is stopped or missing. */
export function adviceOn(nodes: readonly NodeMoment[]): string {
  const slotOf = (wanted: StatusName) => nodes.find(({ state }) => state === wanted)?.slot;
  const [stopped, missing] = [slotOf('stopped'), slotOf('missing')];
  return [
    stopped && `“skep nodes start ${stopped}” starts ${stopped} again.`,
    missing && `“skep nodes add ${missing}” brings ${missing} back.`,
  ]
    .filter(Boolean)
    .join(' ');
}

function troubleWords(node: NodeMoment, count: number): Words {
  const { slot, state, leads } = node;
  const name = leads ? `${slot}, the leader,` : slot;
  const others =
    count > 1 ? ` ${countOf(count - 1, 'other node does', 'other nodes do')} not serve either.` : '';
  if (traitsOf(slot).isOnlyWatched)
    return [`${name} is ${statuses[state].word}.`, `${adviceOn([node])}${others}`];
  if (state === 'suspected' || state === 'silent')
    return [
      `${name} is silent. The others wait.`,
      `It may only be slow, so it gets a grace period.${others}`,
    ];
  const outlook =
    state === 'paused' || state === 'cut' ? 'A silence that outlasts the grace period counts as death.' : '';
  return [`${name} is ${statuses[state].word}.`, outlook + others];
}

function calmWords(moment: Moment): Words {
  const { nodes, timeMs } = moment;
  const healed = moment.healings.filter(({ steps }) => steps.serving !== undefined);
  const tookOf = ({ steps, fromMs }: Healing) => formatDuration(steps.serving! - fromMs);
  const recent = healed.filter(({ endMs }) => timeMs - endMs! < NEWS_MS);
  const news = recent.findLast(({ wasLeader }) => wasLeader) ?? recent.at(-1);
  if (news?.wasLeader) {
    const background = `The new ${news.slot} serves, ${tookOf(news)} after the old one was lost. ${leaderWords(moment)}`;
    return [`The leader ${fateOf(news)}, and the ring is whole again.`, background];
  }
  if (news) return [`${news.slot} is back, ${tookOf(news)} after it ${fateOf(news)}.`, leaderWords(moment)];
  const past = healed.slice(-2).findLast(({ wasLeader }) => wasLeader);
  return [
    `${nodes.length === 1 ? 'The only node is' : `All ${countOf(nodes.length, 'node')} are`} well. ${leaderWords(moment)}`,
    past && `Earlier, the leader ${past.slot} ${fateOf(past)}. Its replacement served ${tookOf(past)} later.`,
  ];
}

function downloadWords({ torrent, spread: { leeches, complete, share, stalledMs } }: Moment): string {
  if (torrent === undefined || leeches === 0) return '';
  if (complete === leeches)
    return `${leeches === 1 ? 'The copy' : `All ${leeches} copies`} of ${torrent.name} ${leeches === 1 ? 'is' : 'are'} complete.`;
  if (share === 1) return `${complete} of ${leeches} copies of ${torrent.name} are on running machines.`;
  if (torrent.settings?.stopped) return `${torrent.name} is stopped at ${formatShare(share)}.`;
  if (stalledMs > 0)
    return `The downloads of ${torrent.name} have received nothing for ${formatDuration(stalledMs)}.`;
  return `The downloads of ${torrent.name} are at ${formatShare(share)}.`;
}
