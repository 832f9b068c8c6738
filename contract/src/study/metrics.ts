/** The catalogue of metrics. Scenarios, run records, reports and the reference docs all use these names. */
import { type Metric, metric } from './metric-format.ts';

/** The figures of a run that has a workload. */
export const workloadMetrics = {
  acknowledged: metric('Acknowledged adds', 'count', 'higher', 'Adds of the workload that succeeded.'),
  lost: metric('Lost values', 'count', 'lower', 'Acknowledged values that no final read has.'),
  missing: metric('Values that some nodes lack', 'count', 'lower', 'Values that only some final reads have.'),
  stale: metric(
    'Stale reads',
    'count',
    'lower',
    'Reads that lack a value which was acknowledged before they began.',
  ),
  longestOutage: metric(
    'Longest outage',
    'ms',
    'lower',
    'Longest time in which the nodes tried adds, and none was acknowledged.',
  ),
  longestNodeOutage: metric(
    'Longest outage of a node',
    'ms',
    'lower',
    'Longest time for which an add was due on one node, and that node acknowledged none.',
  ),
  failedAdds: metric('Failed adds', 'count', 'lower', 'Adds that failed or hung for a second or more.'),
  refusedAdds: metric(
    'Refused adds',
    'count',
    'lower',
    'Adds that failed within a second. They have no part in the times.',
  ),
  addMedian: metric(
    'Median add',
    'ms',
    'lower',
    'Median time of an add from when it was due. That includes the failed adds, and those that a stall kept from starting.',
  ),
  addP95: metric('95th percentile add', 'ms', 'lower', 'Time within which 95 % of those adds ended.'),
  addP99: metric('99th percentile add', 'ms', 'lower', 'Time within which 99 % of those adds ended.'),
} as const;
export type WorkloadMetricName = keyof typeof workloadMetrics;

function messageTime(label: string, description: string): Metric {
  return { ...metric(label, 'ms', 'lower', description), whenInfinite: 'not reached' };
}

/** The figures of a run that has `messages`. A time that lies among the missing deliveries has no value. */
export const messageMetrics = {
  reach: metric(
    'Reach',
    'share',
    'higher',
    'Share of the expected deliveries of messages that came in time.',
  ),
  delayMedian: messageTime('Median delay', 'Time in which half of the expected deliveries came.'),
  delayP90: messageTime('Delay, p90', 'Time in which 90 % of the expected deliveries came.'),
  delayP99: messageTime('Delay, p99', 'Time in which 99 % of the expected deliveries came.'),
  timeToHalf: messageTime(
    'Median time to reach half',
    'Median time until a message had reached half of its audience.',
  ),
  timeTo90: messageTime(
    'Median time to reach 90 %',
    'Median time until a message had reached 90 % of its audience.',
  ),
  timeToAll: messageTime(
    'Median time to reach all',
    'Median time until a message had reached its whole audience.',
  ),
  duplicates: metric(
    'Duplicates per delivery',
    'count',
    'lower',
    'Mean number of further copies after a first delivery.',
  ),
} as const;
export type MessageMetricName = keyof typeof messageMetrics;

/** Metrics that have a value at each sample, for the whole cluster or for some of its nodes. */
export const sampledMetrics = {
  progress: metric('Progress', 'share', 'higher', 'Share of their files that the leeches have, on average.'),
  complete: metric(
    'Downloads complete',
    'share',
    'higher',
    'Share of the downloads that are complete and verified.',
  ),
  leeches: metric('Leeches', 'count', 'neither', 'Running peers that are still downloading a file.'),
  seeders: metric(
    'Seeders',
    'count',
    'neither',
    'Running peers that seed a file, including finished leeches.',
  ),
  indexed: metric(
    'Files indexed',
    'share',
    'higher',
    'Rows of an index node divided by the number of files, on average. A node that is down counts as 0.',
  ),
  serving: metric('Nodes serving', 'count', 'higher', 'Number of live nodes.'),
  leaders: metric('Leaders', 'count', 'neither', 'Live nodes that report that they lead the newest term.'),
  term: metric('Term', 'count', 'neither', 'The highest term that a live bootstrap node reports.'),
  dhtNodes: metric('DHT contacts', 'count', 'higher', 'Mean size of the DHT routing tables of live nodes.'),
  connections: metric(
    'Connections',
    'count',
    'neither',
    'Mean number of BitTorrent connections of live peers.',
  ),
  downloadRate: metric(
    'Download rate',
    'bytesPerSecond',
    'higher',
    'Total payload rate that live nodes receive.',
  ),
  uploadRate: metric('Upload rate', 'bytesPerSecond', 'neither', 'Total payload rate that live nodes send.'),
  downloaded: metric(
    'Downloaded',
    'bytes',
    'neither',
    'Payload received so far, including by machines that are gone.',
  ),
  uploaded: metric(
    'Uploaded',
    'bytes',
    'neither',
    'Payload queued for sending so far, including by machines that are gone.',
  ),
} as const;
export type SampledMetricName = keyof typeof sampledMetrics;

/** These have values only if the cluster sets `reputation` or has attackers. */
const attackMetrics = {
  honestDownload: metric(
    'Honest download time',
    'ms',
    'lower',
    'Median time of the honest leeches that were there from the start.',
  ),
  lateDownload: metric(
    'Late download time',
    'ms',
    'lower',
    'Median time of the honest leeches that joined later.',
  ),
  attackerDownload: metric(
    'Free riders’ time',
    'ms',
    'higher',
    'Median download time of peers that free-ride or collude.',
  ),
  attackerSlowdown: metric(
    'Free riders’ slowdown',
    'ratio',
    'higher',
    'Median download time of free riders divided by that of honest leeches.',
  ),
  attackerShare: metric(
    'Attackers’ share',
    'share',
    'lower',
    'Share of honest upload that attackers got while honest leeches waited.',
  ),
  attackerBusyShare: metric(
    'Attackers’ share, busy swarm',
    'share',
    'lower',
    'Share of honest upload that attackers got during the middle third of the honest downloads.',
  ),
  attackerRate: metric(
    'Rate per attacker',
    'bytesPerSecond',
    'lower',
    'Honest upload per attacking machine while honest leeches waited.',
  ),
  corruptShare: metric(
    'Corrupt download',
    'share',
    'lower',
    'Share of the honest peers’ download that failed the hash check.',
  ),
  shareCutOff: metric(
    'Leeches cut off',
    'share',
    'lower',
    'Share of the honest downloads that had not received one piece at the end.',
  ),
  honestBanned: metric(
    'Bans of honest peers',
    'count',
    'lower',
    'Number of times that one honest peer banned another.',
  ),
  creditShare: metric(
    'Reputation traffic',
    'share',
    'lower',
    'Share of the honest peers’ upload that sk_credit messages took.',
  ),
} as const;

/**
 * Metrics that have one value for a whole run. A metric without a value is absent from the run's record.
 * Unfinished downloads count as the slowest, so a percentile that falls on one has no value.
 */
export const runMetrics = {
  downloadMedian: metric(
    'Median download time',
    'ms',
    'lower',
    'Time in which half of all downloads finished.',
  ),
  downloadP95: metric('Download time, p95', 'ms', 'lower', 'Time in which 95 % of all downloads finished.'),
  downloadP99: metric('Download time, p99', 'ms', 'lower', 'Time in which 99 % of all downloads finished.'),
  downloadLast: metric('Slowest download', 'ms', 'lower', 'Time in which all downloads finished.'),
  shareComplete: metric('Downloads complete', 'share', 'higher', 'Share of all downloads that finished.'),
  shareAbandoned: metric(
    'Downloads abandoned',
    'share',
    'neither',
    'Share of the started downloads that ended because the scenario removed their peer. Other metrics omit them.',
  ),
  finalProgress: metric(
    'Final progress',
    'share',
    'higher',
    'Mean share of their files that the leeches had at the end.',
  ),
  lastOverBound: metric(
    'Slowest download / bound',
    'ratio',
    'lower',
    'Slowest download divided by the minimum that the links allow.',
  ),
  seederUpload: metric(
    'Seeder upload',
    'bytes',
    'lower',
    'Payload that the original seeders queued for sending, even if it never arrived.',
  ),
  wasted: metric(
    'Wasted download',
    'bytes',
    'lower',
    'Duplicate or unneeded payload that the peers received.',
  ),
  meanLeeches: metric('Mean leeches', 'count', 'neither', 'Mean of `leeches` over a run with churn.'),
  meanSeeders: metric('Mean seeders', 'count', 'neither', 'Mean of `seeders` over a run with churn.'),
  healingTime: metric(
    'Time unhealthy after the faults',
    'ms',
    'lower',
    'Time from the end of the last fault until the cluster was healthy.',
  ),
  recoveryTime: metric(
    'Recovery time',
    'ms',
    'lower',
    'Time from the end of the last fault until all expectations with `from: lastFault` held for good.',
  ),
  indexHealingTime: metric(
    'Index healing time',
    'ms',
    'lower',
    'Time from the end of the last fault until the cluster was healthy and `indexed` stayed at 100 %.',
  ),
  healDetect: metric(
    'Time to detect',
    'ms',
    'lower',
    'Median time from a fault until the machine was known to be dead.',
  ),
  healElect: metric(
    'Time to elect',
    'ms',
    'lower',
    'Median time from the detection until a leader could act.',
  ),
  healReplace: metric(
    'Time to replace',
    'ms',
    'lower',
    'Median time to request, launch and boot the new machine.',
  ),
  healJoin: metric(
    'Time to join',
    'ms',
    'lower',
    'Median time from the new agent’s first request until it served.',
  ),
  redeployments: metric(
    'Redeployments',
    'count',
    'lower',
    'Number of replacements that the control API accepted.',
  ),
  elections: metric('Elections', 'count', 'lower', 'Number of new leases after the cluster was ready.'),
  ...attackMetrics,
  ...workloadMetrics,
  ...messageMetrics,
} as const;

export const sampledMetricNames = Object.keys(sampledMetrics) as SampledMetricName[];
/** Without the metrics of groups, whose names depend on the scenario. */
export const runMetricNames = Object.keys(runMetrics) as (keyof typeof runMetrics)[];
