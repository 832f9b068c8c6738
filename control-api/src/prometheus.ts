/** Builds `GET /metrics` from the views that the dashboard shows. docs/how-to/monitor-skep.md lists the names. */
import {
  type ClusterView,
  type DownloadView,
  Fault,
  type FaultView,
  NodeState,
  type NodeView,
  RedeploymentState,
  type RedeploymentView,
  Role,
  RunState,
  type StudyView,
  TorrentHolding,
  type TorrentView,
} from '@skep/contract';
import { type Labels, MetricsText } from '@skep/contract/metrics-text';

export interface ClusterSnapshot extends ClusterView {
  readonly torrents: readonly TorrentView[];
  readonly faults: readonly FaultView[];
  readonly redeployments: readonly RedeploymentView[];
}

export interface Snapshot {
  readonly nowMs: number;
  readonly clusters: readonly ClusterSnapshot[];
  readonly studies: readonly StudyView[];
  readonly downloads: readonly DownloadView[];
}

/** The numbers of a torrent on a node. A name that ends in `_total` is a counter. */
const torrentFields = [
  ['haveBytes', 'have_bytes', 'Verified bytes on disk.'],
  ['peers', 'connections', 'Peer connections.'],
  ['downloadRate', 'download_bytes_per_second', 'Download rate.'],
  ['uploadRate', 'upload_bytes_per_second', 'Upload rate.'],
  ['downloadedBytes', 'downloaded_bytes_total', 'Payload received.'],
  ['uploadedBytes', 'uploaded_bytes_total', 'Payload sent.'],
  ['wastedBytes', 'wasted_bytes_total', 'Duplicate or unneeded payload received.'],
  ['corruptBytes', 'corrupt_bytes_total', 'Payload that failed the hash check.'],
] as const;
const torrentStates = TorrentHolding.shape.state.options;
const faultKinds = Fault.options.map(({ shape }) => shape.kind.value);
const healingSteps = ['accepted', 'gone', 'launched', 'booted', 'joined', 'serving', 'complete'] as const;

/** Without `eachPeer`, peers appear only in sums, so the text does not grow with their number. */
export function prometheusText({ nowMs, clusters, studies, downloads }: Snapshot, eachPeer: boolean): string {
  const text = new MetricsText();
  text.add('clusters', 'Number of clusters.', {}, clusters.length);
  for (const cluster of clusters) {
    const labels = { cluster: cluster.name };
    addCluster(text, labels, cluster, nowMs);
    addHealing(text, labels, cluster.redeployments);
    addSwarms(text, labels, cluster);
    for (const node of cluster.nodes)
      if (eachPeer || node.role !== 'peer') addNode(text, { ...labels, slot: node.slot }, node);
  }
  addStudies(text, studies);
  for (const download of downloads) addDownload(text, download);
  return text.toString();
}

/** Counts the values. Unused options get 0, because an alert cannot compare a missing series. */
function tally(options: readonly string[], values: readonly string[]): Map<string, number> {
  const counts = new Map(options.map((option) => [option, 0]));
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return counts;
}

const statesOf = (items: readonly { readonly state: string }[]) => items.map(({ state }) => state);
const seconds = (ms: number | undefined) => (ms === undefined ? undefined : ms / 1_000);

function addCluster(text: MetricsText, labels: Labels, cluster: ClusterSnapshot, nowMs: number): void {
  for (const role of Role.options) {
    const nodes = cluster.nodes.filter((node) => node.role === role);
    for (const [state, count] of tally(NodeState.options, statesOf(nodes)))
      text.add('nodes', 'Nodes by role and state.', { ...labels, role, state }, count);
    const silent = nodes.filter((node) => node.silent).length;
    text.add('silent_nodes', 'Nodes whose report is overdue.', { ...labels, role }, silent);
  }
  const { term, held, holder = '', untilMs = nowMs } = cluster.lease;
  text.add('lease_term', 'Term of the latest lease.', labels, term);
  text.add('lease_held', 'Whether a leader or the watchdog holds the lease.', labels, held);
  const leftMs = Math.max(0, untilMs - nowMs);
  text.add('lease_remaining_seconds', 'Time until the lease expires.', labels, seconds(leftMs));
  if (held) text.add('leader_info', 'The holder of the lease.', { ...labels, holder }, 1);
  const active = cluster.faults.filter(({ state }) => state === 'active').map(({ fault }) => fault.kind);
  for (const [kind, count] of tally(faultKinds, active))
    text.add('active_faults', 'Injected faults that have not ended.', { ...labels, kind }, count);
}

/** These are gauges, because the control API keeps only the recent redeployments. */
function addHealing(text: MetricsText, labels: Labels, redeployments: readonly RedeploymentView[]): void {
  for (const [state, count] of tally(RedeploymentState.options, statesOf(redeployments)))
    text.add('redeployments', 'Recent redeployments by state.', { ...labels, state }, count);
  const complete = redeployments
    .filter(({ state }) => state === 'complete')
    .sort((one, other) => one.times.completeMs! - other.times.completeMs!);
  const latest = new Map(complete.map(({ slot, times }) => [slot.split('-')[0]!, times]));
  for (const [role, times] of latest) {
    const ofRole = { ...labels, role };
    const endHelp = 'When the latest redeployment was complete.';
    text.add('last_healing_timestamp_seconds', endHelp, ofRole, seconds(times.completeMs));
    for (const step of healingSteps) {
      const atMs = times[`${step}Ms`];
      const help = 'Time from the request for the latest complete redeployment to each of its steps.';
      text.add('last_healing_step_seconds', help, { ...ofRole, step }, seconds(atMs && atMs - times.askedMs));
    }
  }
}

function addSwarms(text: MetricsText, ofCluster: Labels, { torrents, nodes }: ClusterSnapshot): void {
  const reported = nodes.flatMap((node) => (node.state === 'serving' ? node.torrents : []));
  const byTorrent = Map.groupBy(reported, ({ infoHash }) => infoHash);
  for (const { infoHash, name, lengthBytes } of torrents) {
    const labels = { ...ofCluster, infohash: infoHash };
    const holdings = byTorrent.get(infoHash) ?? [];
    text.add('swarm_info', 'The name of a torrent.', { ...labels, name }, 1);
    text.add('swarm_length_bytes', 'Length of the content.', labels, lengthBytes);
    for (const [state, count] of tally(torrentStates, statesOf(holdings)))
      text.add('swarm_nodes', 'Serving nodes by the state of their torrent.', { ...labels, state }, count);
    for (const [field, suffix, help] of torrentFields) {
      const sum = holdings.reduce((total, holding) => total + (holding[field] ?? 0), 0);
      // A sum is not a counter: it falls when one node dies, and Prometheus would take that for a reset.
      text.add(`swarm_${suffix.replace('_total', '')}`, `${help} Sum over the serving nodes.`, labels, sum);
    }
  }
}

function addNode(text: MetricsText, labels: Labels, node: NodeView): void {
  const { role, state, suspectedBy = [], index } = node;
  text.add('node_info', 'The role and state of a node.', { ...labels, role, state }, 1);
  text.add('node_generation', 'Generation of the current machine.', labels, node.generation);
  text.add('node_report_age_seconds', 'Time since the last report.', labels, seconds(node.heardAgoMs));
  text.add('node_dht_contacts', 'Entries in the DHT routing table.', labels, node.dhtNodes);
  text.add('node_term', 'Highest term that a ring member knows.', labels, node.term);
  if (role === 'bootstrap')
    text.add('node_suspicions', 'Ring members that suspect this node.', labels, suspectedBy.length);
  text.add('node_index_rows', 'Torrents in the search index.', labels, index?.rows);
  text.add('node_index_caught_up', 'Whether an index node has copied all rows.', labels, index?.isCaughtUp);
  for (const holding of node.torrents)
    addHolding(text, 'node_torrent', { ...labels, infohash: holding.infoHash }, holding);
}

function addHolding(text: MetricsText, prefix: string, labels: Labels, holding: TorrentHolding): void {
  for (const [field, suffix, help] of torrentFields)
    text.add(`${prefix}_${suffix}`, help, labels, holding[field] ?? 0);
}

function addStudies(text: MetricsText, studies: readonly StudyView[]): void {
  for (const [state, count] of tally(RunState.options, statesOf(studies)))
    text.add('studies', 'Studies by state.', { state }, count);
  for (const { id: study, name, runner, state, verdict = '', runs } of studies) {
    text.add('study_info', 'The state and verdict of a study.', { study, name, runner, state, verdict }, 1);
    for (const [state, count] of Object.entries(runs))
      text.add('study_runs', 'Runs of a study by state.', { study, state }, count);
  }
}

function addDownload(text: MetricsText, download: DownloadView): void {
  const { infoHash, name = '', state, lengthBytes, stalledMs = 0 } = download;
  const labels = { infohash: infoHash };
  text.add('seedbox_info', 'The name and state of a torrent.', { ...labels, name, state }, 1);
  text.add('seedbox_length_bytes', 'Length of the content.', labels, lengthBytes);
  text.add(
    'seedbox_stalled_seconds',
    'How long a download has received nothing.',
    labels,
    seconds(stalledMs),
  );
  addHolding(text, 'seedbox', labels, download);
}
