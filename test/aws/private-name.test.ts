/** Tests the removal of the control API's DNS record, which would otherwise block deleting its zone. */
import {
  ChangeResourceRecordSetsCommand,
  CreateHostedZoneCommand,
  DeleteHostedZoneCommand,
  ListResourceRecordSetsCommand,
  Route53Client,
} from '@aws-sdk/client-route-53';
import { PrivateNames } from '@skep/lambdas/private-names';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Emulator } from '../../tools/aws-local/account/emulator.ts';
import { startMoto } from './moto.ts';

const NAME = 'control.bees.internal';

describe('PrivateNames.remove', () => {
  let moto: Emulator;
  let route53: Route53Client;
  let names: PrivateNames;
  beforeAll(async () => {
    moto = await startMoto();
    route53 = new Route53Client({
      endpoint: moto.url,
      region: 'us-east-1',
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    });
    names = new PrivateNames({ route53 });
  }, 120_000);
  afterAll(() => moto?.stop());

  const newZone = async (): Promise<string> => {
    const { HostedZone } = await route53.send(
      new CreateHostedZoneCommand({ Name: 'bees.internal', CallerReference: crypto.randomUUID() }),
    );
    return HostedZone!.Id!.replace('/hostedzone/', '');
  };
  const point = (zone: string, record: string, address: string) =>
    route53.send(
      new ChangeResourceRecordSetsCommand({
        HostedZoneId: zone,
        ChangeBatch: {
          Changes: [
            {
              Action: 'UPSERT',
              ResourceRecordSet: { Name: record, Type: 'A', TTL: 5, ResourceRecords: [{ Value: address }] },
            },
          ],
        },
      }),
    );
  const namesOf = async (zone: string) => {
    const { ResourceRecordSets = [] } = await route53.send(
      new ListResourceRecordSetsCommand({ HostedZoneId: zone }),
    );
    return ResourceRecordSets.filter(({ Type }) => Type === 'A').map((record) => record.Name);
  };

  it('removes a record whose address has changed, so that the zone can be deleted', async () => {
    const zone = await newZone();
    await point(zone, NAME, '10.83.48.4');
    await point(zone, NAME, '10.83.48.9');
    await expect(route53.send(new DeleteHostedZoneCommand({ Id: zone }))).rejects.toThrow(
      'resource records that are not SOA or NS',
    );
    await names.remove(zone, NAME);
    expect(await namesOf(zone)).toEqual([]);
    await route53.send(new DeleteHostedZoneCommand({ Id: zone }));
  });

  it('succeeds if the record does not exist', async () => {
    const zone = await newZone();
    await names.remove(zone, NAME);
    await point(zone, NAME, '10.83.48.4');
    await names.remove(zone, NAME);
    await names.remove(zone, NAME);
    expect(await namesOf(zone)).toEqual([]);
  });

  it('does not remove the next record in the zone', async () => {
    const zone = await newZone();
    await point(zone, 'other.bees.internal', '10.83.48.4');
    await names.remove(zone, NAME);
    expect(await namesOf(zone)).toEqual(['other.bees.internal.']);
  });
});
