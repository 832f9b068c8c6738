/** Checks our EC2 query protocol against the real SDK. */
import { DescribeInstancesCommand, EC2Client, RunInstancesCommand } from '@aws-sdk/client-ec2';
import { describe, expect, it } from 'vitest';
import { Ec2Error, readForm, writeError, writeResponse } from './query-protocol.ts';

/** An EC2 client that sends its requests to `serve` instead of the network. */
function clientOf(serve: (form: string) => { status: number; body: string }): EC2Client {
  return new EC2Client({
    endpoint: 'http://127.0.0.1:9',
    region: 'eu-central-1',
    credentials: { accessKeyId: 'a', secretAccessKey: 'b' },
    maxAttempts: 1,
    requestHandler: {
      handle: async (request: { body: string }) => {
        const { status, body } = serve(request.body);
        return { response: { statusCode: status, headers: {}, body: new TextEncoder().encode(body) } };
      },
    },
  } as never);
}

describe('readForm', () => {
  it('parses nested lists and structures', async () => {
    let form = '';
    const client = clientOf((sent) => {
      form = sent;
      return { status: 200, body: writeResponse('RunInstances', {}) };
    });
    await client.send(
      new RunInstancesCommand({
        MinCount: 1,
        MaxCount: 1,
        NetworkInterfaces: [{ DeviceIndex: 0, PrivateIpAddress: '10.0.0.9', Groups: ['sg-1', 'sg-2'] }],
        TagSpecifications: [{ ResourceType: 'instance', Tags: [{ Key: 'a.b', Value: 'c&d' }] }],
      }),
    );
    expect(readForm(form)).toMatchObject({
      Action: 'RunInstances',
      MinCount: '1',
      NetworkInterface: [
        { DeviceIndex: '0', PrivateIpAddress: '10.0.0.9', SecurityGroupId: ['sg-1', 'sg-2'] },
      ],
      TagSpecification: [{ ResourceType: 'instance', Tag: [{ Key: 'a.b', Value: 'c&d' }] }],
    });
  });

  it('keeps the order of long lists', () => {
    const form = Array.from({ length: 12 }, (_, at) => `Id.${12 - at}=i-${12 - at}`).join('&');
    expect(readForm(form).Id).toEqual(Array.from({ length: 12 }, (_, at) => `i-${at + 1}`));
  });

  it('rejects a name that is used for both text and a structure', () => {
    expect(() => readForm('a=1&a.b=2')).toThrow('a.b is both text and structure');
  });
});

describe('responses', () => {
  it('are parsed correctly by the SDK', async () => {
    const body = writeResponse('DescribeInstances', {
      reservationSet: [
        {
          instancesSet: [
            { instanceId: 'i-1', reason: undefined, tagSet: [{ key: 'a', value: '<b> & "c"' }] },
            { instanceId: 'i-2', tagSet: [] },
          ],
        },
      ],
    });
    const { Reservations } = await clientOf(() => ({ status: 200, body })).send(
      new DescribeInstancesCommand({}),
    );
    expect(Reservations).toHaveLength(1);
    expect(Reservations![0]!.Instances).toMatchObject([
      { InstanceId: 'i-1', Tags: [{ Key: 'a', Value: '<b> & "c"' }] },
      { InstanceId: 'i-2' },
    ]);
  });

  it('carry the code and message of an error', async () => {
    const body = writeError(new Ec2Error('InvalidIPAddress.InUse', 'Address 10.0.0.9 is in use.'));
    const asked = clientOf(() => ({ status: 400, body })).send(new DescribeInstancesCommand({}));
    await expect(asked).rejects.toMatchObject({
      name: 'InvalidIPAddress.InUse',
      message: 'Address 10.0.0.9 is in use.',
    });
  });
});
