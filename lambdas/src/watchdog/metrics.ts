/** The metrics of the CloudWatch dashboard and alarms (infra/lib/monitoring.ts), read from the table. */
import type { Store } from '@skep/control-api';
import type { Clock } from '@skep/host';
import * as z from 'zod';
import { slotStatuses } from '../deploy/create-cluster.ts';
import { isControlApiUp } from './watchdog.ts';

/** The fields that we read from the control API's rows (control-api/src/decisions/rows.ts). */
const Name = z.object({ uid: z.string() });
const Spec = z.object({ bootstrap: z.number(), ephemeral: z.boolean().optional() });
const About = z.object({ state: z.string(), spec: Spec });
const Lease = z.object({ untilMs: z.number() });

/**
 * Returns a log line in CloudWatch's embedded metric format.
 * https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/CloudWatch_Embedded_Metric_Format_Specification.html
 */
export async function metricsLine(clock: Clock, store: Store, deployment: string): Promise<string> {
  const isUp = await isControlApiUp(clock, store);
  const values = { ControlApiDown: isUp ? 0 : 1, ClustersWithoutLeader: 0, Nodes: 0, ServingNodes: 0 };
  for (const { value } of await store.list('name/')) {
    const { uid } = Name.parse(value);
    const about = About.safeParse((await store.get(`cluster/${uid}/about/one`))?.value).data;
    if (about?.state !== 'active') continue;
    const lease = Lease.safeParse((await store.get(`cluster/${uid}/lease/one`))?.value).data;
    // Runs kill leaders on purpose, and no leader can renew its lease while the control API is down.
    const needsLeader = isUp && !about.spec.ephemeral && about.spec.bootstrap > 0;
    if (needsLeader && (lease?.untilMs ?? 0) <= clock.wallTime()) values.ClustersWithoutLeader += 1;
    const slots = await slotStatuses(store, uid);
    values.Nodes += slots.length;
    values.ServingNodes += slots.filter(({ state }) => state === 'serving').length;
  }
  const Metrics = Object.keys(values).map((Name) => ({ Name, Unit: 'Count' }));
  const CloudWatchMetrics = [{ Namespace: 'Skep', Dimensions: [['Deployment']], Metrics }];
  const _aws = { Timestamp: Math.round(clock.wallTime()), CloudWatchMetrics };
  return JSON.stringify({ _aws, Deployment: deployment, ...values });
}
