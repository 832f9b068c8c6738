import {
  CreateSnapshotCommand,
  DeleteSnapshotCommand,
  type EC2Client,
  waitUntilSnapshotCompleted,
} from '@aws-sdk/client-ec2';
import { type Disk, tagKeys } from '@skep/contract';

const WAIT_SECONDS = 1_200;

/** Takes a snapshot with the deployment's tag, and calls `use` once it is complete. Deletes it afterwards, also after an error. */
export async function withSnapshot(
  client: EC2Client,
  { id, deployment }: Disk,
  abortSignal: AbortSignal,
  use: (snapshotId: string) => Promise<void>,
): Promise<void> {
  const Tags = [{ Key: tagKeys.deployment, Value: deployment }];
  const { SnapshotId } = await client.send(
    new CreateSnapshotCommand({ VolumeId: id, TagSpecifications: [{ ResourceType: 'snapshot', Tags }] }),
  );
  try {
    const waiter = { client, abortSignal, maxWaitTime: WAIT_SECONDS, minDelay: 3, maxDelay: 15 };
    await waitUntilSnapshotCompleted(waiter, { SnapshotIds: [SnapshotId!] });
    await use(SnapshotId!);
  } finally {
    await client.send(new DeleteSnapshotCommand({ SnapshotId }));
  }
}
