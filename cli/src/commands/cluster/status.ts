import { existsSync, statfsSync } from 'node:fs';
import {
  type ClusterView,
  clusterKindOf,
  describeStates,
  ENGINE_PORT,
  formatPortRange,
  isNearlyFull,
  isOpen,
  type NodeView,
  OPENS_NOTHING,
  openGroups,
  type RedeploymentView,
  roleOfGroup,
  rulesOf,
  statuses,
} from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import { version as ownVersion } from '@skep/host/version';
import { Command } from 'commander';
import { describeVersion, explainVersion } from '../../api/versions.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { formatBytes } from '../../basics/terminal/format.ts';
import {
  activeFaults,
  describeAbsent,
  describeFault,
  describeMembers,
  describeMetrics,
  describeMissingImages,
  describeNewerAmi,
  describeOlderAgents,
  describeOlderStore,
  describeOutdated,
  describeTroubles,
  describeUnknownMachines,
  describeUnusedDisks,
  timeLeft,
} from '../../operations/cluster/live-state.ts';
import { type ClusterFlags, connectToInspect, withApiOptions } from '../../operations/daemon/connect.ts';
import { dashboardLines, plainAddress } from '../../operations/daemon/dashboard-link.ts';

const MIN_FREE_BYTES = 16 * 2 ** 20;
const MAX_NODES_WITH_METRICS = 12;

export function statusCommand(perform: Perform): Command {
  return withApiOptions(new Command('status'))
    .option('-c, --cluster <name>', 'show only this cluster')
    .action((flags: ClusterFlags) =>
      perform(flags, async (context) => {
        if (flags.api === undefined) warnIfDiskIsFull(context);
        const connection = await connectToInspect(context, flags);
        const { api, url } = connection;
        const { cluster: name } = flags;
        const read = async () =>
          name === undefined ? api.listClusters({}) : [await api.getCluster({ params: { cluster: name } })];
        let clusters = await read();
        while (clusters.some(({ nodes }) => nodes.some(awaitsFirstReport))) {
          await sleep(context.host.clock, 250, context.interrupts.signal);
          clusters = await read();
        }
        const healing = await Promise.all(
          clusters.map((cluster) => api.listRedeployments({ params: { cluster: cluster.name } })),
        );
        const faults = await Promise.all(clusters.map((cluster) => activeFaults(api, cluster.name)));
        const disks = await api.listDisks({ query: { cluster: name } }).catch((error) => {
          if (error.problem?.code !== 'disks-unavailable') throw error;
          context.output.note(`skep: ${error.message}`);
          return [];
        });
        const dashboard = { connection, cluster: clusters[0]?.name, tokenFile: flags.tokenFile };
        const { version, build } = await api.health({});
        const verdicts = clusters.map(verdictOn);
        const unknown = describeUnknownMachines(disks);
        context.output.result({
          api: url,
          page: plainAddress(dashboard),
          version,
          build,
          clusters: clusters.map((each, index) => ({
            ...each,
            isWell: verdicts[index]!.isWell,
            faults: faults[index],
          })),
          disks,
        });
        const worstFirst = verdicts.toSorted((one, other) => Number(one.isWell) - Number(other.isWell));
        for (const line of [...unknown, ...worstFirst.map(({ text }) => text)]) context.output.line(line);
        if (clusters.length + unknown.length === 0)
          context.output.line('No clusters. Create one with `skep up`.');
        context.output.line(`control API  ${url}`);
        for (const line of await dashboardLines(context, 'dashboard    ', dashboard))
          context.output.line(line);
        context.output.line(`version      ${describeVersion({ version, build })}`);
        if (version !== ownVersion) context.output.line(`             ${explainVersion(version)}`);
        const nowMs = context.host.clock.wallTime();
        const lines = clusters.flatMap((cluster, index) => [
          ...describeCluster(cluster, healing[index]!),
          ...describeAccess(cluster).map((line) => `  public  ${line}`),
          ...describeOlderStore(cluster).map((line) => `  store   ${line}`),
          ...describeAbsent(cluster, flags).map((line) => `  absent  ${line}`),
          ...describeMissingImages(cluster).map((line) => `  image   ${line}`),
          ...describeMembers(cluster).map((line) => `  members ${line}`),
          ...[describeOutdated(cluster, flags) ?? []].flat().map((line) => `  update  ${line}`),
          ...[describeOlderAgents(cluster, flags) ?? []].flat().map((line) => `  agents  ${line}`),
          ...describeNewerAmi(cluster, flags).map((line) => `  AMI     ${line}`),
          ...faults[index]!.map((fault) => `  fault   ${describeFault(fault)}, ${timeLeft(fault, nowMs)}`),
        ]);
        for (const line of lines) context.output.line(line);
        for (const line of describeUnusedDisks(disks)) context.output.line(line);
      }),
    );
}

/** The control API has just started. Within a few seconds, the node reports or is overdue. */
const awaitsFirstReport = ({ health, silent }: NodeView) => health === 'silent' && !silent;

/** The cluster's own state shows only the effects of a full disk: silent nodes and no leader. */
function warnIfDiskIsFull({ env, output }: Context): void {
  const directory = stateDirectory(env);
  if (!existsSync(directory)) return;
  const { bavail, bsize } = statfsSync(directory);
  if (bavail * bsize >= MIN_FREE_BYTES) return;
  output.note(
    `skep: The disk of ${directory} has only ${formatBytes(bavail * bsize)} free. ` +
      'Free some space, because a cluster cannot heal on a full disk.',
  );
}

/** A cluster is well if every node serves, has finished or is stopped on request, and nothing needs an operator. */
function verdictOn({
  name,
  state,
  nodes,
  missing = [],
  lease,
  spec,
  update,
  olderStore,
  missingImages,
}: ClusterView) {
  if (state === 'deleting') return { isWell: false, text: `Cluster ${name} is being deleted.` };
  const say = (slots: readonly string[], word: string) =>
    slots.length === 0 ? [] : [`${shortList(slots)} ${slots.length === 1 ? 'is' : 'are'} ${word}`];
  const slotsOf = (some: readonly NodeView[]) => some.map(({ slot }) => slot);
  const all = [
    ...missing.map((slot) => ({ slot, state: 'missing' as const })),
    ...nodes.flatMap((node) => (missing.includes(node.slot) ? [] : { slot: node.slot, ...node.status })),
  ];
  const withOutlook = (outlook: string) =>
    describeStates(
      all.filter(({ state }) => statuses[state].outlook === outlook),
      shortList,
    );
  const problems = [
    ...withOutlook('trouble'),
    ...say(slotsOf(nodes.filter(({ program }) => isNearlyFull(program?.disk))), 'nearly out of disk space'),
    ...(missingImages ? ['an image that healing needs no longer exists'] : []),
    ...(olderStore?.awaitsSpec ? ['its store has gone back in time'] : []),
    ...(update?.state === 'failed' ? ['the latest update has failed'] : []),
    ...(clusterKindOf(spec).electsLeader && !lease.held ? ['it has no leader'] : []),
  ];
  const stopped = describeStates(
    all.filter(({ state }) => state === 'stopped'),
    shortList,
  );
  if (problems.length > 0)
    return { isWell: false, text: `Cluster ${name} is not well: ${[...problems, ...stopped].join('; ')}.` };
  const changes = [
    ...withOutlook('changing'),
    ...say(slotsOf(nodes.filter(({ state }) => state === 'stopping')), 'stopping'),
    ...say(slotsOf(nodes.filter(({ stop }) => stop === 'pending')), 'yet to confirm a stop'),
  ];
  if (changes.length > 0)
    return { isWell: false, text: `Cluster ${name} is changing: ${changes.join('; ')}.` };
  if (nodes.length > 0 && nodes.every(({ stop }) => stop))
    return { isWell: false, text: `Cluster ${name} is stopped: all its nodes are stopped on request.` };
  const stoppedGroups = [...Map.groupBy(nodes, ({ group }) => group)].filter(([, own]) =>
    own.every(({ stop }) => stop),
  );
  if (stoppedGroups.length > 0) {
    const groups = shortList(stoppedGroups.map(([group]) => group));
    return {
      isWell: false,
      text: `Cluster ${name} is partly stopped: all nodes of ${groups} are stopped on request.`,
    };
  }
  // The others fail their checks only after some time.
  const withoutQuorum = [...Map.groupBy(nodes, ({ group }) => group)].flatMap(([group, own]) =>
    spec.groups?.[group]?.members && 2 * own.filter(({ stop }) => stop).length >= own.length ? group : [],
  );
  if (withoutQuorum.length > 0)
    return {
      isWell: false,
      text: `Cluster ${name} is partly stopped: no majority of ${shortList(withoutQuorum)} runs.`,
    };
  const remarks = nodes.length === 0 ? ['it has no nodes'] : stopped;
  return { isWell: true, text: `Cluster ${name} is well${remarks.map((each) => `, and ${each}`).join('')}.` };
}

function describeCluster(
  { name, state, lease, nodes, spec, reportDelayMs }: ClusterView,
  redeployments: readonly RedeploymentView[],
): string[] {
  const { electsLeader } = clusterKindOf(spec);
  const leader = lease.held && lease.holder !== undefined ? lease.holder : 'none';
  return [
    `${name}  ${state}`,
    `  nodes   ${byState(nodes)}`,
    ...(electsLeader ? [`  leader  ${leader}, term ${lease.term}`] : []),
    ...(reportDelayMs ? [`  load    ${describeOverload(reportDelayMs)}`] : []),
    ...describeTroubles(nodes).map((line) => `  problem ${line}`),
    ...describeSharedHosts(name, nodes),
    ...describeIndex(nodes),
    ...describeValues(nodes),
    ...redeployments
      .filter((each) => each.state !== 'complete' && each.state !== 'cancelled')
      .map(
        (each) =>
          `  ${electsLeader ? 'healing' : 'new    '} ${each.id}: ${each.state}, attempt ${each.attempts}`,
      ),
    ...nodes
      .filter((node) => node.held)
      .flatMap(({ slot, state, reason }) => [
        `  held    ${slot}: run \`skep nodes redeploy ${slot} --cluster ${name}\` to fill this slot`,
        ...(state === 'failed' && reason ? [`          ${reason}`] : []),
      ]),
  ];
}

/** Says where outsiders reach the cluster. Skep's own nodes need only one line, with the options for a BitTorrent client. */
function describeAccess(cluster: ClusterView): string[] {
  const { spec, nodes } = cluster;
  if (!rulesOf(cluster).opensPorts) return isOpen(spec) ? [OPENS_NOTHING] : [];
  return openGroups(spec).flatMap(({ name, ports, sources }) => {
    const hosts = nodes.flatMap(({ group, publicAddress }) => (group === name && publicAddress) || []);
    const isProgram = roleOfGroup(spec, name) === 'program';
    if (hosts.length === 0 || (!isProgram && name !== 'bootstrap')) return [];
    const from = sources.includes('0.0.0.0/0') ? 'anywhere' : sources.join(', ') || 'no outsider';
    if (isProgram)
      return `${name} at ${shortList(hosts)}, ports ${ports.map(formatPortRange).join(', ')}, from ${from}`;
    const options = hosts.map((host) => `--dht-bootstrap ${host}:${ENGINE_PORT}`);
    return `from ${from}: skep get MAGNET ${options.join(' ')}`;
  });
}

const describeOverload = (delayMs: number) =>
  `The control API is overloaded, so the peers report up to ${delayMs / 1_000} s late. Use fewer nodes, or a faster computer for it.`;

function describeValues(nodes: readonly NodeView[]): string[] {
  const lines = nodes
    .filter(describeMetrics)
    .map((node) => `  metrics ${node.slot}: ${describeMetrics(node)}`);
  const rest = lines.splice(MAX_NODES_WITH_METRICS);
  return rest.length === 0 ? lines : [...lines, `  metrics of ${rest.length} more: see \`skep nodes\``];
}

/** Kubernetes spreads only new pods, so a group stays together after a drain. */
function describeSharedHosts(cluster: string, nodes: readonly NodeView[]): string[] {
  return [...Map.groupBy(nodes, ({ group }) => group)].flatMap(([group, own]) => {
    const { slot, kubernetesNode: host } = own[0]!;
    if (own.length < 2 || !host || own.some(({ kubernetesNode }) => kubernetesNode !== host)) return [];
    return [
      `  hosts   All ${own.length} nodes of ${group} run on the Kubernetes node ${host}, and would fail with it.`,
      `          If another one has room and can mount the disks, run \`skep nodes redeploy ${slot} --cluster ${cluster}\`.`,
    ];
  });
}

function describeIndex(nodes: readonly NodeView[]): string[] {
  const all = nodes.filter(({ role }) => role === 'index');
  if (all.length === 0) return [];
  const rows = all.flatMap(({ state, silent, index }) =>
    state === 'serving' && !silent && index?.isCaughtUp ? index.rows : [],
  );
  const size = rows.length === 0 ? '' : `, ${countOf(Math.max(...rows), 'torrent')}`;
  return [`  index   ${rows.length} of ${countOf(all.length, 'node')} ready${size}`];
}

/** Formats the total and the count per state, for example `5: 3 serving, 1 starting, 1 silent`. */
function byState(nodes: readonly NodeView[]): string {
  const counts = new Map<string, number>();
  for (const node of nodes) {
    const state = statuses[node.status.state].word;
    counts.set(state, (counts.get(state) ?? 0) + 1);
  }
  const states = [...counts].map(([state, count]) => `${count} ${state}`).join(', ');
  return `${nodes.length}${states === '' ? '' : `: ${states}`}`;
}
