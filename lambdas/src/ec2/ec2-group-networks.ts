/** Implements `GroupNetworks` using the tags that infra/lib/public-access.ts sets. */
import {
  AssociateAddressCommand,
  DescribeAddressesCommand,
  DescribeSecurityGroupsCommand,
  type EC2Client,
  type Filter,
} from '@aws-sdk/client-ec2';
import { tagKeys } from '@skep/contract';
import type { ElasticIp, GroupName, GroupNetworks } from './instances.ts';

export class Ec2GroupNetworks implements GroupNetworks {
  readonly #ec2: EC2Client;
  readonly #tags: Readonly<Record<string, string | undefined>>;

  constructor(
    { ec2 }: { ec2: EC2Client },
    { deployment, stack }: { deployment: string; stack: string | undefined },
  ) {
    this.#ec2 = ec2;
    this.#tags = { [tagKeys.deployment]: deployment, [tagKeys.stack]: stack };
  }

  async securityGroups(group: GroupName): Promise<string[]> {
    const request = new DescribeSecurityGroupsCommand({ Filters: this.#filters(group) });
    const { SecurityGroups = [] } = await this.#ec2.send(request);
    return SecurityGroups.flatMap(({ GroupId }) => GroupId ?? []);
  }

  async elasticIp(group: GroupName, number: number): Promise<ElasticIp | undefined> {
    const request = new DescribeAddressesCommand({ Filters: this.#filters(group, `${number}`) });
    const [found] = (await this.#ec2.send(request)).Addresses ?? [];
    if (found === undefined) return undefined;
    const holder = found.InstanceId || found.NetworkInterfaceId || undefined;
    return { allocationId: found.AllocationId!, host: found.PublicIp!, holder };
  }

  async associate(AllocationId: string, InstanceId: string, AllowReassociation: boolean): Promise<void> {
    await this.#ec2.send(new AssociateAddressCommand({ AllocationId, InstanceId, AllowReassociation }));
  }

  #filters({ cluster, group }: GroupName, number?: string): Filter[] {
    const tags = {
      ...this.#tags,
      [tagKeys.cluster]: cluster,
      [tagKeys.group]: group,
      [tagKeys.number]: number,
    };
    return Object.entries(tags).flatMap(([key, value]) =>
      value ? { Name: `tag:${key}`, Values: [value] } : [],
    );
  }
}
