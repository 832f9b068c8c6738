/** Judges the `deploy` function's synthesized policy by the KMS rights that its calls for volumes need. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Template } from 'aws-cdk-lib/assertions';
import { afterAll, describe, expect, it } from 'vitest';
import { ACCOUNT, Permissions, REGION } from '../../../../infra/testing/policies.ts';
import { resourcesOf, skepStack } from '../../../../infra/testing/synthesis.ts';
import { Actions } from './actions.ts';
import { Instances } from './instances.ts';
import { CreateSnapshot, CreateVolume } from './requests.ts';
import { Volumes } from './volumes.ts';

const keyArn = (id: string, account = ACCOUNT) => `arn:aws:kms:${REGION}:${account}:key/${id}`;
const DEFAULT_KEY = 'alias/aws/ebs';
const NEW_KEY = keyArn('1234abcd-12ab-34cd-56ef-1234567890ab');
const place = { region: REGION, account: ACCOUNT };
const folder = mkdtempSync(join(tmpdir(), 'skep-volumes-'));
afterAll(() => rmSync(folder, { recursive: true }));

const volumes = new Volumes(
  { instances: new Instances({} as never) },
  { ...place, folder, onError: expect.fail },
);
const instances = { get: () => ({ launch: { instanceTags: [] } }) };
const actions = new Actions({ instances, volumes } as never, place);

/** The KMS requests of attaching a volume that has the old key, and of restoring its snapshot with the new key. */
async function requestsAfterChange(oldKey: string, newKey: string) {
  const volume = {
    ClientToken: crypto.randomUUID(),
    AvailabilityZone: `${REGION}a`,
    VolumeType: 'gp3',
    Size: '1',
  };
  const { volumeId, ...old } = volumes.create(CreateVolume.parse({ ...volume, KmsKeyId: oldKey }));
  const { snapshotId } = await volumes.snapshots.create(CreateSnapshot.parse({ VolumeId: volumeId }), old);
  const ofKms = async (form: Record<string, string>) => {
    const requests = await actions.of({ service: 'ec2', body: String(new URLSearchParams(form)) } as never);
    return requests.filter(({ action }) => action.startsWith('kms:'));
  };
  return {
    attach: await ofKms({ Action: 'AttachVolume', VolumeId: volumeId, InstanceId: 'i-1' }),
    restore: await ofKms({ Action: 'CreateVolume', ...volume, SnapshotId: snapshotId, KmsKeyId: newKey }),
  };
}

it('a volume and a snapshot need their own key, unless AWS manages it', async () => {
  const { attach, restore } = await requestsAfterChange(keyArn('old'), NEW_KEY);
  expect(attach).toMatchObject([{ action: 'kms:CreateGrant', resource: keyArn('old') }]);
  expect(restore.map(({ action, resource }) => [action, resource])).toEqual(
    expect.arrayContaining([
      ['kms:ReEncryptFrom', keyArn('old')],
      ['kms:ReEncryptTo', NEW_KEY],
    ]),
  );
  expect(await requestsAfterChange(DEFAULT_KEY, DEFAULT_KEY)).toEqual({ attach: [], restore: [] });
});

describe.each([NEW_KEY, undefined])('the deploy function of a stack with the key %s', (volumeKeyArn) => {
  const stack = skepStack(volumeKeyArn ? { volumeKeyArn } : {});
  const deploy = new Permissions(resourcesOf(Template.fromStack(stack))).of('FunctionsDeployRole');

  it.each([DEFAULT_KEY, NEW_KEY, keyArn('old'), keyArn('shared', '210987654321')])(
    'may use the disks and snapshots that have the key %s',
    async (oldKey) => {
      const { attach, restore } = await requestsAfterChange(oldKey, volumeKeyArn ?? DEFAULT_KEY);
      for (const request of [...attach, ...restore])
        expect(await deploy.may(request), `${request.action} on ${request.resource}`).toBe(true);
    },
  );

  it('may use a key only through EC2, and grant it only to an AWS resource', async () => {
    const resource = NEW_KEY;
    const through = (service: string) => ({ 'kms:ViaService': `${service}.${REGION}.amazonaws.com` });
    expect(await deploy.may({ action: 'kms:Decrypt', resource })).toBe(false);
    expect(await deploy.may({ action: 'kms:Decrypt', resource, context: through('s3') })).toBe(false);
    expect(await deploy.may({ action: 'kms:CreateGrant', resource, context: through('ec2') })).toBe(false);
  });
});
