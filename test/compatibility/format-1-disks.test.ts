/** The claims and the EBS volumes of format 1, with the names, the labels and the tags that its release gave them. */
import { CreateTagsCommand, DescribeVolumesCommand, EC2Client } from '@aws-sdk/client-ec2';
import { adoptVolumes, findOldResources } from '@skep/control-api/migrations/format-1/aws';
import { adoptClaims } from '@skep/control-api/migrations/format-1/claims';
import { createVirtualHost } from '@skep/control-api/testing';
import { expect, it, vi } from 'vitest';
import { diskOf } from '../../control-api/src/launchers/aws/ebs-disks.ts';
import { ClaimStore } from '../../control-api/src/launchers/kubernetes/claim-store.ts';
import { MemoryStore } from '../../control-api/src/stores/memory.ts';

const uid = 'bb1ee79fd0e61689229fd19a92b76280';
const name = 'skep-bb1ee79fd0e6-db-1';

it('a claim becomes the disk of its node, which the old `skep down` would no longer delete', async () => {
  const labels: Record<string, string> = {
    'skep.control-api': 'skep',
    'skep.cluster': uid,
    'skep.slot': 'db-1',
  };
  const claim = {
    metadata: { name, labels, creationTimestamp: '2026-01-01T00:00:00Z' },
    spec: { resources: { requests: { storage: '10Gi' } } },
    status: { phase: 'Bound' },
  };
  const api = {
    async get(path: string) {
      const [resource, selector] = path.split('?labelSelector=');
      if (selector === undefined) return resource === `persistentvolumeclaims/${name}` ? claim : undefined;
      const pairs = selector.split(',').map((pair) => pair.split('='));
      const isListed = resource !== 'pods' && pairs.every(([key, value]) => labels[key!] === value);
      return { items: isListed ? [claim] : [] };
    },
    async patch(_: string, { metadata }: typeof claim) {
      for (const [key, value] of Object.entries(metadata.labels))
        if (value === null) delete labels[key];
        else labels[key] = value;
    },
  } as never;
  const claims = new ClaimStore({ api, clock: createVirtualHost().host.clock }, 'skep');
  const node = { cluster: 'lab', slot: 'db-1' };
  expect(await claims.list(node)).toEqual([]);

  const disks = ['db-1', 'db-2'].map((slot) => ({ slot, address: undefined }));
  await adoptClaims(api, 'skep')({ name: 'lab', uid, createdAtMs: 0, disks });
  expect(await claims.list(node)).toMatchObject([{ id: name, createdBy: uid, mayHaveData: true }]);
  expect(labels).not.toHaveProperty('skep.cluster');
});

it('an EBS volume becomes the disk of its node, with its address', async () => {
  const tags = new Map(
    Object.entries({ 'skep:cluster': 'Skep', 'skep:uid': uid, 'skep:slot': 'db-1', 'skep:disk': 'token' }),
  );
  const volume = () => ({
    VolumeId: 'vol-1',
    CreateTime: new Date(0),
    Tags: [...tags].map(([Key, Value]) => ({ Key, Value })),
  });
  const ec2 = new EC2Client({ region: 'eu-north-1' });
  vi.spyOn(ec2, 'send').mockImplementation(async (command) => {
    if (command instanceof CreateTagsCommand)
      for (const { Key, Value } of command.input.Tags!) tags.set(Key!, Value!);
    return command instanceof DescribeVolumesCommand ? { Volumes: [volume()] } : {};
  });
  const store = new MemoryStore();
  await store.commit([
    { key: 'name/lab', expectedVersion: 0, put: { uid } },
    {
      key: `cluster/${uid}/slots/db-1`,
      expectedVersion: 0,
      put: { addresses: { listen: { host: '10.0.1.7' } } },
    },
  ]);

  await adoptVolumes({ ec2, store }, 'Skep', (await findOldResources(ec2, 'Skep')).volumes);
  expect(diskOf(volume())).toMatchObject({
    deployment: 'Skep',
    cluster: 'lab',
    slot: 'db-1',
    address: { host: '10.0.1.7' },
    mayHaveData: true,
  });
  expect(await findOldResources(ec2, 'Skep')).toEqual({ instances: [], volumes: [] });
});
