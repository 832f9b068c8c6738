/**
 * In format 1, the tag `skep:cluster` had the name of the deployment, and granted the functions their access.
 * Today's functions may not touch such resources, so `skep aws migrate` does this part with the user's own
 * rights.
 */
import {
  CreateTagsCommand,
  type EC2Client,
  paginateDescribeInstances,
  paginateDescribeVolumes,
  type Tag,
} from '@aws-sdk/client-ec2';
import { tableKeys, tagKeys } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { listNameRows, readNameRow } from '../../clusters/stored-rows.ts';
import type { Store } from '../../ports/store.ts';

export interface OldResources {
  /** The ids of the nodes' instances that are not terminated. */
  readonly instances: readonly string[];
  readonly volumes: readonly { readonly id: string; readonly uid: string; readonly slot: string }[];
}

const OLD_DEPLOYMENT_TAG = 'skep:cluster';
const tagIn = (tags: readonly Tag[] = [], key: string) => tags.find(({ Key }) => Key === key)?.Value;

/** Finds the machines and the disks that still have only the old tags. Rejects with the errors of the SDK. */
export async function findOldResources(client: EC2Client, deployment: string): Promise<OldResources> {
  const ofDeployment = { Name: `tag:${OLD_DEPLOYMENT_TAG}`, Values: [deployment] };
  // Today, a disk has its cluster's name in that tag, which may equal the name of a deployment.
  const isOldWith =
    (key: string) =>
    ({ Tags }: { Tags?: Tag[] }) =>
      tagIn(Tags, key) && !tagIn(Tags, tagKeys.deployment);
  const request = { Filters: [ofDeployment] };
  const instances = (await Array.fromAsync(paginateDescribeInstances({ client }, { ...request })))
    .flatMap((page) => page.Reservations ?? [])
    .flatMap((reservation) => reservation.Instances ?? [])
    .filter(isOldWith(tagKeys.token))
    .filter(({ State }) => State?.Name !== 'terminated');
  const volumes = (await Array.fromAsync(paginateDescribeVolumes({ client }, { ...request })))
    .flatMap((page) => page.Volumes ?? [])
    .filter(isOldWith(tagKeys.disk))
    .filter(({ State }) => !State?.startsWith('delet'));
  return {
    instances: instances.map(({ InstanceId }) => InstanceId!),
    volumes: volumes.map(({ VolumeId, Tags }) => ({
      id: VolumeId!,
      uid: tagIn(Tags, tagKeys.uid)!,
      slot: tagIn(Tags, tagKeys.slot)!,
    })),
  };
}

/**
 * Gives each volume today's tags, with one call. The volume of a cluster that the table no longer has gets
 * the cluster `earlier-UID`.
 */
export async function adoptVolumes(
  { ec2, store }: { ec2: EC2Client; store: Store },
  deployment: string,
  volumes: OldResources['volumes'],
): Promise<void> {
  const rows = await listNameRows(store);
  const names = new Map(rows.map((row) => [readNameRow(row).uid, row.key.slice(tableKeys.names.length)]));
  for (const { id, uid, slot } of volumes) {
    const cluster = names.get(uid) ?? `earlier-${uid.slice(0, 8)}`;
    const row =
      (await store.get(`cluster/${uid}/slots/${slot}`)) ??
      (await store.get(`cluster/${uid}/removedSlots/${slot}`));
    const tags = defined<Record<string, string | undefined>>({
      Name: `${deployment} ${cluster} ${slot}`,
      [tagKeys.deployment]: deployment,
      [tagKeys.cluster]: cluster,
      [tagKeys.address]: Object(row?.value).addresses?.listen.host,
      [tagKeys.assignment]: 'current',
      [tagKeys.backup]: deployment,
    });
    const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
    await ec2.send(new CreateTagsCommand({ Resources: [id], Tags }));
  }
}

/**
 * The watchdog function would launch old machines again once the control API is silent. A heartbeat from the
 * future keeps it quiet, until the new control API writes a real one. Resolves with false if a control API
 * has written one at the same time.
 */
export async function silenceWatchdog(store: Store): Promise<boolean> {
  const key = tableKeys.heartbeat;
  const row = await store.get(key);
  const put = { ...Object(row?.value), atMs: Date.UTC(2100, 0) };
  return store.commit([{ key, expectedVersion: row?.version ?? 0, put }]);
}
