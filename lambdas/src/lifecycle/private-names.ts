/** Deletes the DNS record that a control API created in its private hosted zone. */
import {
  ChangeResourceRecordSetsCommand,
  ListResourceRecordSetsCommand,
  type Route53Client,
} from '@aws-sdk/client-route-53';

export class PrivateNames {
  readonly #route53: Route53Client;

  constructor({ route53 }: { route53: Route53Client }) {
    this.#route53 = route53;
  }

  /** Idempotent. Reads the record first, because Route 53 needs its current value to delete it. */
  async remove(hostedZone: string, name: string): Promise<void> {
    const { ResourceRecordSets: [record] = [] } = await this.#route53.send(
      new ListResourceRecordSetsCommand({
        HostedZoneId: hostedZone,
        StartRecordName: name,
        StartRecordType: 'A',
        MaxItems: 1,
      }),
    );
    // If the name does not exist, Route 53 returns the next record in order.
    if (record?.Name !== `${name}.` || record.Type !== 'A') return;
    await this.#route53.send(
      new ChangeResourceRecordSetsCommand({
        HostedZoneId: hostedZone,
        ChangeBatch: { Changes: [{ Action: 'DELETE', ResourceRecordSet: record }] },
      }),
    );
  }
}
