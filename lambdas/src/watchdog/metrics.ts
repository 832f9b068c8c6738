/** The metrics of the CloudWatch dashboard and alarms (infra/lib/monitoring.ts), read from the table. */

import { clusterKindOf, rulesOf, tableKeys } from '@skep/contract';
import type { Store } from '@skep/control-api';
import { listNameRows, readNameRow } from '@skep/control-api';
import type { AboutRow } from '@skep/control-api/decisions';
import type { Clock } from '@skep/host';
import * as z from 'zod';
import { isControlApiUp } from './watchdog.ts';

/** The fields that we read from the control API's rows (control-api/src/decisions/state/rows.ts). */
const Heartbeat = z.object({ health: z.record(z.string(), z.number()) });
const Lease = z.object({ untilMs: z.number() });

/**
 * Returns a log line in CloudWatch's embedded metric format.
 * https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/CloudWatch_Embedded_Metric_Format_Specification.html
 */
export async function metricsLine(clock: Clock, store: Store, deployment: string): Promise<string> {
  const isUp = await isControlApiUp(clock, store);
  // Without the control API, nobody knows the health of the nodes. A gap in the graph says that.
  const health = isUp ? Heartbeat.parse((await store.get(tableKeys.heartbeat))?.value).health : {};
  const values = { ControlApiDown: isUp ? 0 : 1, ClustersWithoutLeader: 0, Nodes: 0, ...health };
  for (const row of await listNameRows(store)) {
    const { uid } = readNameRow(row);
    const about = (await store.get(`cluster/${uid}/about/one`))?.value as AboutRow | undefined;
    if (about?.state !== 'active') continue;
    const lease = Lease.safeParse((await store.get(`cluster/${uid}/lease/one`))?.value).data;
    // No leader can renew its lease while the control API is down.
    const needsLeader = isUp && rulesOf(about).raisesAlarms && clusterKindOf(about.spec).electsLeader;
    if (needsLeader && (lease?.untilMs ?? 0) <= clock.wallTime()) values.ClustersWithoutLeader += 1;
    values.Nodes += (await store.list(`cluster/${uid}/slots/`)).length;
  }
  const Metrics = Object.keys(values).map((Name) => ({ Name, Unit: 'Count' }));
  const CloudWatchMetrics = [{ Namespace: 'Skep', Dimensions: [['Deployment']], Metrics }];
  const _aws = { Timestamp: Math.round(clock.wallTime()), CloudWatchMetrics };
  return JSON.stringify({ _aws, Deployment: deployment, ...values });
}
