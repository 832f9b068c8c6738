/** Puts the faults and the metrics of a running cluster into words. */

import {
  CHANGED_DATA_WARNING,
  type ClusterView,
  type Disk,
  type DiskUsage,
  describeParts,
  describeProgress,
  type FaultView,
  faultWords,
  formatMetric,
  type InspectionClient,
  isNearlyFull,
  isOutage,
  type NodeView,
  ownMetricsOf,
  runsProgram,
  unitOf,
} from '@skep/contract';
import { diskOnReturn } from '@skep/contract/cluster/disk-names';
import { version } from '@skep/contract/versions';
import { countOf, shortList } from '@skep/contract/words';
import { formatBytes, formatDuration, formatPercent, printable } from '../../basics/terminal/format.ts';
import type { ApiFlags } from '../daemon/connect.ts';
import { advisedCommand } from './advised-command.ts';

const MAX_SHOWN_NODES = 4;

/** Formats a fault, for example `peer-1, peer-2 paused`. */
export function describeFault({ fault }: FaultView): string {
  const { nodes } = fault;
  const more = nodes.length > MAX_SHOWN_NODES ? ` and ${nodes.length - MAX_SHOWN_NODES} more` : '';
  return printable(`${nodes.slice(0, MAX_SHOWN_NODES).join(', ')}${more} ${faultWords(fault)}`);
}

/** Oldest first. */
export async function activeFaults(api: InspectionClient, cluster: string): Promise<FaultView[]> {
  return (await api.listFaults({ params: { cluster } })).filter(({ state }) => state === 'active').reverse();
}

export const timeLeft = ({ untilMs }: FaultView, nowMs: number): string =>
  `${formatDuration(Math.max(0, untilMs - nowMs))} left`;

/** For example `height 12, delayMs 30 ms`. */
export function describeMetrics(node: NodeView): string {
  return Object.entries(ownMetricsOf(node) ?? {})
    .map(
      ([name, value]) =>
        `${name} ${typeof value === 'string' ? printable(value) : formatMetric(value, unitOf(name))}`,
    )
    .join(', ');
}

/** The progress of a rolling update, or else the advice to start one. Undefined if the cluster needs none. */
export function describeOutdated({ name, nodes, update }: ClusterView, flags: ApiFlags): string | undefined {
  if (update?.state === 'failed')
    return `Rolling update ${update.id} has failed. ${printable(update.message ?? '')} Correct the cause and repeat it, or apply the earlier spec. ${CHANGED_DATA_WARNING}`;
  if (update !== undefined)
    return `Rolling update ${update.id} is ${update.state}: ${printable(describeProgress(update))}`;
  const outdated = nodes.filter((node) => node.outdated && !node.stop);
  if (outdated.length === 0) return undefined;
  const parts = describeParts(outdated.flatMap((node) => node.outdated ?? []));
  return `${countOf(outdated.length, 'outdated machine')} (changed: ${parts}). Run \`${advisedCommand(['nodes', 'redeploy', '--outdated'], { ...flags, cluster: name })}\`.`;
}

/** The advice to replace machines that have an older default AMI. An update comes first, because it would refuse the command. */
export function describeNewerAmi({ name, newerAmi, update }: ClusterView, flags: ApiFlags): string[] {
  if (newerAmi === undefined || update !== undefined) return [];
  const command = advisedCommand(['nodes', 'redeploy', 'all'], { ...flags, cluster: name });
  return [
    `The default AMI ${newerAmi.id} is newer than that of ${shortList(newerAmi.slots)}. \`${command}\` replaces all machines in a rolling update.`,
  ];
}

/** Names the programs whose agents are older than the control API's. An operator chooses when to renew them. */
export function describeOlderAgents(
  { name, nodes, olderAgents }: ClusterView,
  flags: ApiFlags,
): string | undefined {
  if (olderAgents === undefined) return undefined;
  const older = nodes.filter(({ slot }) => olderAgents.includes(slot));
  const versions = new Set(
    older.map(({ agent }) => (agent?.version === version ? 'an earlier build' : agent?.version)),
  );
  const [first] = older;
  const isWholeGroup = nodes.every((node) => node.group !== first!.group || older.includes(node));
  const command = advisedCommand(['nodes', 'redeploy', isWholeGroup ? first!.group : first!.slot], {
    ...flags,
    cluster: name,
  });
  const subject = `${shortList(olderAgents)} ${older.length === 1 ? 'has an older agent' : 'have older agents'}`;
  return `${subject} (${[...versions].join(', ')}). That needs no action. \`${command}\` brings the current one, and restarts the program.`;
}

/** One sentence for the missing nodes and one for the stopped ones, each with the command that brings them back. */
export function describeAbsent({ name, nodes, missing = [], spec }: ClusterView, flags: ApiFlags): string[] {
  const command = (verb: string, slot: string) =>
    advisedCommand(['nodes', verb, slot], { ...flags, cluster: name });
  const stopped = nodes.filter(({ stop }) => stop);
  const names = stopped.map(({ slot, stop, outdated }) => {
    if (stop === 'pending') return `${slot} (not confirmed yet)`;
    return outdated ? `${slot} (outdated)` : slot;
  });
  // A quorum becomes ready only if its members start together.
  const isWholeGroup = nodes.every(({ group, stop }) => stop || group !== stopped[0]?.group);
  const isSeveral = isWholeGroup && stopped[1] !== undefined && stopped[1].group === stopped[0]!.group;
  return [
    missing[0] &&
      `Missing: ${shortList(missing)}. \`${command('add', missing[0])}\` brings a node back with ${diskOnReturn(spec, missing[0])}.`,
    stopped[0] &&
      `Stopped: ${shortList(names)}. \`${command('start', isSeveral ? stopped[0].group : stopped[0].slot)}\` starts ${isSeveral ? 'that group' : 'a node'} again.`,
  ].filter((line) => line !== undefined);
}

/** One line for each image that has vanished. */
export function describeMissingImages({ missingImages = [], owner }: ClusterView): string[] {
  const apply = owner === 'stack' ? 'run `skep aws up`' : 'apply the spec again with `skep up FILE`';
  return missingImages.map(
    ({ image, slots }) =>
      `${printable(image)} no longer exists, so healing could not start ${shortList(slots)}. ` +
      `Push or load that image again. To take the present image of its tag or its \`build\` instead, ${apply}.`,
  );
}

/** For each group with `members`, the open change or else the failure of the latest one. */
export function describeMembers({ members = {} }: ClusterView): string[] {
  return Object.values(members).flatMap(({ change, failure }) => {
    const text = change ?? (failure && `The latest change has failed. ${failure.message}`);
    return text === undefined ? [] : printable(text.replace(/\s+/g, ' '));
  });
}

export const describeOlderStore = ({ olderStore }: ClusterView): string[] =>
  olderStore ? [printable(olderStore.message)] : [];

/** For example `12% of 9.7 GiB`. */
export function describeUsage(disk: DiskUsage | undefined): string {
  return disk ? `${formatPercent(disk.usedBytes / disk.totalBytes)} of ${formatBytes(disk.totalBytes)}` : '-';
}

/** One sentence for each cluster whose machines the store has lost. */
export function describeUnknownMachines(disks: readonly Disk[]): string[] {
  const unknown = disks.filter(({ state }) => state === 'unknown-machine');
  return [...Map.groupBy(unknown, ({ cluster }) => cluster)].map(([cluster, own]) => {
    const apply = own[0]!.zone
      ? '`skep aws up` for the cluster of a stack, or else `skep up FILE`'
      : '`skep up FILE`';
    return (
      `Cluster ${cluster} has machines that the store does not list, on the disks of ${shortList(own.map(({ slot }) => slot))}. ` +
      `They keep running, but nothing heals them. To take them back, run ${apply}. To stop them, run \`skep down -c ${cluster}\`. ` +
      'If the store is an older copy, revoked tokens work again, so check `skep tokens`.'
    );
  });
}

/** Empty if every disk has a node. */
export function describeUnusedDisks(disks: readonly Disk[]): string[] {
  const unused = disks.filter(({ state }) => state === 'unused');
  return [...Map.groupBy(unused, ({ assignment }) => assignment !== undefined)].map(([isLeftOver, own]) => {
    const names = shortList(own.map(({ cluster, slot }) => `${slot} of ${cluster}`));
    return isLeftOver
      ? `Disks that a restore or a new membership has left over: ${names}. No node finds them by name. To delete them, see \`skep disks\`.`
      : `Unused disks: ${names}. A node of the same name gets its disk again, unless it joins running \`members\`. See \`skep disks\`.`;
  });
}

function describeDiskTroubles({ slot, program }: NodeView): string[] {
  const { disk } = program ?? {};
  return isNearlyFull(disk) ? [`${slot}: its disk is nearly full (${describeUsage(disk)}).`] : [];
}

/** A program that restarts quickly looks ready, so its failures stay visible for this long. */
const RECENT_MS = 3_600_000;

/** Describes the first few problems of the nodes, the most serious one first. */
export function describeTroubles(nodes: readonly NodeView[]): string[] {
  const unready = nodes
    .filter(
      ({ health, program }) => program?.waitsFor && [program.state, 'unready', 'crashing'].includes(health),
    )
    .map(({ slot, program }) => `${slot}: ${printable(program!.waitsFor!.replace(/\s+/g, ' '))}`);
  const recovered = nodes.flatMap(({ slot, health, program }) => {
    const { count = 0, lastAgoMs = Infinity } = program?.failures ?? {};
    if (health === 'crashing')
      return `${slot} keeps crashing. See \`skep events\` and \`skep logs ${slot}\`.`;
    if (health !== 'healthy' || lastAgoMs > RECENT_MS) return [];
    return `${slot}: ${countOf(count, 'failure')}, the last one ${formatDuration(lastAgoMs)} ago. See \`skep events\`.`;
  });
  const unlaunched = nodes
    .filter(({ state, held, reason }) => state === 'failed' && !held && reason)
    .map(({ slot, reason }) => `${slot}: ${printable(reason!)}`);
  return [
    ...describeOutage(nodes),
    ...unlaunched,
    ...nodes.flatMap(describeDiskTroubles),
    ...unready,
    ...describeLeaderless(nodes),
    ...recovered,
  ].slice(0, MAX_SHOWN_NODES);
}

/** A `leader` with a typo answers no on every node. */
function describeLeaderless(nodes: readonly NodeView[]): string[] {
  return [...Map.groupBy(nodes, ({ group }) => group)]
    .filter(([, own]) => own.every(({ program }) => program?.leader?.isLeader === false))
    .map(([group]) => `No node of ${group} leads now. If that lasts, try its \`leader\` with \`skep exec\`.`);
}

function describeOutage(nodes: readonly NodeView[]): string[] {
  const running = nodes.filter(
    ({ slot, state }) => runsProgram(slot) && (state === 'joined' || state === 'serving'),
  );
  const { length } = running.filter(({ silent }) => silent);
  if (!isOutage(length, running.length)) return [];
  return [
    `${length} of ${running.length} programs are silent while their machines run, so Skep replaces none. Check their network.`,
  ];
}
