import {
  faultWords,
  hasPrograms,
  isBuiltIn,
  type NodeView,
  shortRevision,
  statuses,
  traitsOf,
} from '@skep/contract';
import { formatAddress } from '@skep/host';
import type { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import {
  formatDuration,
  formatFilledColumns,
  formatPercent,
  printable,
} from '../../basics/terminal/format.ts';
import {
  activeFaults,
  describeAbsent,
  describeMembers,
  describeMetrics,
  describeOutdated,
  describeTroubles,
  describeUsage,
  timeLeft,
} from '../../operations/cluster/live-state.ts';
import { type ClusterFlags, clusterCommand } from '../../operations/daemon/connect.ts';
import { inspectCluster } from '../../operations/daemon/find-cluster.ts';

export function nodesCommand(perform: Perform): Command {
  return (
    clusterCommand('nodes')
      // Options after a subcommand belong to that subcommand.
      .enablePositionalOptions()
      .action((flags: ClusterFlags) =>
        perform(flags, async (context) => {
          const { api, cluster } = await inspectCluster(context, flags);
          context.output.result(cluster.nodes);
          const faults = await activeFaults(api, cluster.name);
          const faultsOf = ({ slot }: NodeView) =>
            faults
              .filter(({ fault }) => fault.nodes.includes(slot))
              .map((each) => `${faultWords(each.fault)} (${timeLeft(each, context.host.clock.wallTime())})`);
          const olderAgents = new Set(cluster.olderAgents);
          const rows = cluster.nodes.map((node) => rowOf(node, faultsOf(node), olderAgents));
          const optional = [
            'PUBLIC',
            'REVISION',
            'AGENT',
            'GROUP',
            'PROGRAM',
            'STARTS',
            'DISK',
            'FAULTS',
            'METRICS',
          ];
          if (hasPrograms(cluster.spec)) optional.push('RING', 'DHT', 'TORRENTS');
          for (const line of formatFilledColumns(header, rows, optional)) context.output.line(line);
          for (const line of [
            ...describeTroubles(cluster.nodes),
            ...describeAbsent(cluster, flags),
            ...describeMembers(cluster),
          ])
            context.output.note(line);
          const outdated = describeOutdated(cluster, flags);
          if (outdated !== undefined) context.output.note(outdated);
        }),
      )
  );
}

const header = [
  'NODE',
  'GEN',
  'STATE',
  'RING',
  'ADDRESS',
  'PUBLIC',
  'MACHINE',
  'REVISION',
  'AGENT',
  'LAST SEEN',
  'DHT',
  'TORRENTS',
  'GROUP',
  'PROGRAM',
  'STARTS',
  'DISK',
  'FAULTS',
  'METRICS',
];

function rowOf(node: NodeView, faults: readonly string[], olderAgents: ReadonlySet<string>): string[] {
  const ring = node.ringRole === undefined ? '-' : `${node.ringRole} ${node.term ?? 0}`;
  const torrents = node.torrents.map(({ name, infoHash, state, haveBytes, lengthBytes }) => {
    const done = lengthBytes > 0 ? ` ${formatPercent(haveBytes / lengthBytes)}` : '';
    return `${printable(name ?? infoHash.slice(0, 8))} ${state}${done}`;
  });
  if (node.index) torrents.push(`${node.index.rows} indexed${node.index.isCaughtUp ? '' : ' (catching up)'}`);
  return [
    node.slot,
    String(node.generation),
    stateOf(node),
    node.moving === undefined || node.program ? ring : `${ring} (${node.moving})`,
    addressOf(node),
    node.publicAddress ?? '-',
    node.machine ?? '-',
    revisionOf(node),
    agentOf(node, olderAgents),
    node.heardAgoMs === undefined ? '-' : `${formatDuration(node.heardAgoMs)} ago`,
    node.dhtNodes === undefined ? '-' : String(node.dhtNodes),
    torrents.join('; ') || '-',
    isBuiltIn(node.group) ? '-' : node.group,
    programOf(node),
    String(node.program?.starts ?? '-'),
    describeUsage(node.program?.disk),
    faults.join(', ') || '-',
    describeMetrics(node) || '-',
  ];
}

function programOf({ program, moving }: NodeView): string {
  if (program === undefined) return '-';
  const notes = [program.leader?.isLeader && 'leader', moving].filter(Boolean).join(', ');
  return notes === '' ? program.state : `${program.state} (${notes})`;
}

function revisionOf({ revision, outdated }: NodeView): string {
  if (revision === undefined) return '-';
  return outdated ? `${shortRevision(revision)} (outdated)` : shortRevision(revision);
}

function agentOf({ slot, agent }: NodeView, olderAgents: ReadonlySet<string>): string {
  if (agent === undefined) return '-';
  return olderAgents.has(slot) ? `${agent.version} (older)` : agent.version;
}

/** A program chooses its own ports, so Skep knows only its host. */
function addressOf({ slot, address }: NodeView): string {
  if (address === undefined) return '-';
  return traitsOf(slot).hasEngine ? formatAddress(address) : address.host;
}

/** The machine's state, and then the node's if that says more. */
function stateOf(node: NodeView): string {
  const { reason, held, stop } = node;
  const { state } = node.status;
  const isWorking = state === 'serving' || state === 'finished';
  const ofMachine = node.state === 'serving' && !isWorking ? 'running' : node.state;
  const isImplied = isWorking || state === 'dead' || (state === 'starting' && ofMachine !== 'running');
  const notes = [
    !isImplied && statuses[state].word,
    held && 'held',
    stop === 'pending' && state !== 'stopped' && 'stop requested',
    reason && printable(reason),
  ].filter(Boolean);
  return notes.length === 0 ? ofMachine : `${ofMachine} (${notes.join(', ')})`;
}
