/** The figures of each client in a run with a mix of clients. */
import { type ClientMetricName, ClientName, clientOfPeer, type RunRecord } from '@skep/contract';
import { timeQuantile, withoutUndefined } from '../downloads.ts';
import type { Observer } from './observer.ts';
import { mean } from './sampled-metrics.ts';

/** The client that a peer slot runs. Undefined if the cluster has no mix of clients. */
export function clientOfSlot({ view: { spec } }: Observer, slot: string): ClientName | undefined {
  return spec.clients && clientOfPeer(spec.clients, Number(slot.split('-')[1]));
}

/** The clients that ran, with their versions. */
export function clientRecords(observer: Observer): RunRecord['clients'] {
  if (observer.clientVersions.size === 0) return undefined;
  return ClientName.options
    .filter((name) => observer.clientVersions.has(name))
    .map((name) =>
      withoutUndefined({
        name,
        version: observer.clientVersions.get(name),
        downloads: downloadsOf(observer, name).length,
      }),
    );
}

/** The metrics of all clients. They count only leeches, so the choice of the seeder does not inflate them. */
export function clientMetricsOf(observer: Observer) {
  const metrics = {} as Record<ClientMetricName, number | undefined>;
  for (const name of ClientName.options) {
    const downloads = downloadsOf(observer, name);
    metrics[`${name}Download`] = timeQuantile(
      downloads.map(({ tookMs }) => tookMs),
      0.5,
    );
    if (name === 'custom') continue;
    const uploads = downloads.map((each) =>
      observer.traffic.total(
        'uploadedBytes',
        (slot, infoHash) => slot === each.slot && infoHash === each.infoHash,
      ),
    );
    metrics[`${name}Upload`] = mean(uploads);
  }
  return metrics;
}

function downloadsOf(observer: Observer, name: ClientName) {
  return observer.downloads.flatMap(({ leeches, start: { content } }) =>
    leeches
      .filter(({ slot }) => clientOfSlot(observer, slot) === name)
      .map(({ slot, finished }) => ({ slot, infoHash: content.infoHash, tookMs: finished?.tookMs })),
  );
}
