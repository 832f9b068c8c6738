/** Collects the data for `GET /metrics`. */
import { METRICS_CONTENT_TYPE } from '@skep/contract/api/metrics-text';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { RecentHealings } from '../healing/recent-healings.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';
import { prometheusText } from './prometheus.ts';
import { clusterView, faultView, redeploymentView, reportedTorrentView } from './views.ts';

export function createMetricsHandler(components: HandlerComponents): Handlers['getMetrics'] {
  const { clusters, liveness, swarmWatch, reports } = components;
  const recent = new RecentHealings(components.journal, components.host.clock);

  const detailOf = async (record: ClusterRecord, infoHash = '') => {
    if (!record.torrents.has(infoHash)) return undefined;
    const asked = [swarmWatch.pieces(record, infoHash), swarmWatch.links(record, infoHash)] as const;
    const [pieces, links] = await Promise.all(asked);
    return { infoHash, pieces, links };
  };
  const reputationOf = async (record: ClusterRecord, slot = '') => {
    const machine = record.slots.get(slot);
    // A silent node must not fail the scrape, because the other metrics matter most at that time.
    const table = machine && (await reports.reputation.ask(record, machine).catch(() => undefined));
    return table && { ...table, slot };
  };

  return async ({ query }) => {
    const gathered = await Promise.all(
      clusters.all().map(async (record) => {
        const asked = [detailOf(record, query.torrent), reputationOf(record, query.reputation)] as const;
        const [detail, reputation] = await Promise.all(asked);
        return { record, detail, reputation, healings: await recent.of(record) };
      }),
    );
    const nowMs = clusters.now();
    const snapshot = {
      nowMs,
      clusters: gathered.map(({ record, ...rest }) => ({
        ...clusterView(record, liveness, nowMs),
        torrents: [...record.torrents.values()].map((row) => reportedTorrentView(record, row, liveness)),
        diskSlots: [...record.disks.keys()],
        faults: [...record.faults.values()].map(faultView),
        redeployments: [...record.redeployments.values()].map(redeploymentView),
        ...rest,
      })),
      studies: components.studies?.studies() ?? [],
      downloads: components.seedbox?.list() ?? [],
    };
    const headers = { 'content-type': METRICS_CONTENT_TYPE };
    return new Response(prometheusText(snapshot, query.peers === 'each'), { headers });
  };
}
