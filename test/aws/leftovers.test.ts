/** Tests the final check of `skep aws destroy`, which finds leftover resources by their stack tag. */
import {
  CreateVolumeCommand,
  CreateVpcCommand,
  EC2Client,
  RunInstancesCommand,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import { tagKeys } from '@skep/contract';
import { AwsAccount } from 'skep/runners/aws/account';
import { findLeftovers } from 'skep/runners/aws/leftovers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Emulator } from '../../tools/aws-local/account/emulator.ts';
import { startMoto } from './moto.ts';
import { clientOf } from './outputs-stack.ts';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 180_000 });

const STACK_ID = 'arn:aws:cloudformation:eu-central-1:123456789012:stack/Bees/1';
const Tags = [{ Key: tagKeys.stack, Value: STACK_ID }];

describe('findLeftovers (moto, from tools/aws-local/install-emulators)', () => {
  let moto: Emulator;
  beforeEach(async () => {
    moto = await startMoto();
    for (const [name, value] of Object.entries(moto.environment)) vi.stubEnv(name, value);
  });
  afterEach(async () => {
    vi.unstubAllEnvs();
    await moto?.stop();
  });

  it('finds the instances and volumes of the stack, and no others', async () => {
    const account = new AwsAccount({ signal: new AbortController().signal });
    expect(await findLeftovers(account, STACK_ID)).toEqual({ machines: [], others: [] });

    const ec2 = new EC2Client(clientOf(moto));
    const run = (tags: typeof Tags) =>
      ec2.send(
        new RunInstancesCommand({
          ImageId: 'ami-12345678',
          MinCount: 1,
          MaxCount: 1,
          TagSpecifications: [{ ResourceType: 'instance', Tags: tags }],
        }),
      );
    const ours = await run(Tags);
    await run([{ Key: tagKeys.stack, Value: `${STACK_ID}2` }]);
    const volume = await ec2.send(
      new CreateVolumeCommand({
        AvailabilityZone: 'eu-central-1a',
        Size: 1,
        TagSpecifications: [{ ResourceType: 'volume', Tags }],
      }),
    );
    const instanceId = ours.Instances?.[0]?.InstanceId ?? '';
    expect(await findLeftovers(account, STACK_ID)).toEqual({
      machines: [instanceId, volume.VolumeId],
      others: [],
    });

    await ec2.send(new TerminateInstancesCommand({ InstanceIds: [instanceId] }));
    expect(await findLeftovers(account, STACK_ID)).toEqual({ machines: [volume.VolumeId], others: [] });
  });

  it('lists other resources that have the tag', async () => {
    const account = new AwsAccount({ signal: new AbortController().signal });
    const ec2 = new EC2Client(clientOf(moto));
    const { Vpc } = await ec2.send(
      new CreateVpcCommand({ CidrBlock: '10.9.0.0/16', TagSpecifications: [{ ResourceType: 'vpc', Tags }] }),
    );
    expect((await findLeftovers(account, STACK_ID)).others).toEqual([
      expect.stringContaining(Vpc?.VpcId ?? '?'),
    ]);
  });
});
