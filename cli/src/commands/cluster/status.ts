import { existsSync, statfsSync } from 'node:fs';
import { type ClusterView, clusterKindOf, type NodeView, type RedeploymentView } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import { Command } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { formatBytes } from '../../basics/terminal/format.ts';
import {
  activeFaults,
  describeFault,
  describeMetrics,
  describeOutdated,
  describeTroubles,
  describeUnknownMachines,
  describeUnusedDisks,
  timeLeft,
} from '../../operations/cluster/live-state.ts';
import {
  type ClusterFlags,
  connect,
  pageAddress,
  readOnlyAddress,
  withApiOptions,
} from '../../operations/daemon/connect.ts';

const MIN_FREE_BYTES = 16 * 2 ** 20;
const MAX_NODES_WITH_METRICS = 12;

export function statusCommand(perform: Perform): Command {
  return withApiOptions(new Command('status'))
    .description('Show the nodes, the leader, the faults and the metrics of each cluster')
    .option('-c, --cluster <name>', 'show only this cluster')
    .action((flags: ClusterFlags) =>
      perform(flags, async (context) => {
        if (flags.api === undefined) warnIfDiskIsFull(context);
        const connection = await connect(context, flags);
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
        const page = await pageAddress(connection, clusters[0]?.name);
        context.output.result({
          api: url,
          page: readOnlyAddress(page),
          clusters: clusters.map((each, index) => ({ ...each, faults: faults[index] })),
          disks,
        });
        context.output.line(`control API  ${url}`);
        context.output.line(`dashboard    ${page}`);
        const unknown = describeUnknownMachines(disks);
        if (clusters.length + unknown.length === 0)
          context.output.line('No clusters. Create one with `skep up`.');
        for (const [index, cluster] of clusters.entries()) {
          for (const line of describeCluster(cluster, healing[index] ?? [])) context.output.line(line);
          const outdated = describeOutdated(cluster, flags);
          if (outdated !== undefined) context.output.line(`  update  ${outdated}`);
          for (const fault of faults[index]!)
            context.output.line(
              `  fault   ${describeFault(fault)}, ${timeLeft(fault, context.host.clock.wallTime())}`,
            );
        }
        for (const line of [...unknown, describeUnusedDisks(disks) ?? []].flat()) context.output.line(line);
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

const describeOverload = (delayMs: number) =>
  `The control API is overloaded, so the peers report up to ${delayMs / 1_000} s late. Use fewer nodes, or a faster computer for it.`;

function describeValues(nodes: readonly NodeView[]): string[] {
  const lines = nodes
    .filter(describeMetrics)
    .map((node) => `  metrics ${node.slot}: ${describeMetrics(node)}`);
  const rest = lines.splice(MAX_NODES_WITH_METRICS);
  return rest.length === 0 ? lines : [...lines, `  metrics of ${rest.length} more: see \`skep nodes\``];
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
    const state = node.health === 'healthy' ? (node.program?.state ?? 'serving') : node.health;
    counts.set(state, (counts.get(state) ?? 0) + 1);
  }
  const states = [...counts].map(([state, count]) => `${count} ${state}`).join(', ');
  return `${nodes.length}${states === '' ? '' : `: ${states}`}`;
}
