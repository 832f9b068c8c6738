/** The security groups and the Elastic IPs of the declared cluster. The `deploy` function finds them by their tags. */
import * as contract from '@skep/contract';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { Tags, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

const { tagKeys } = contract;

export class PublicAccess extends Construct {
  /** The addresses of each group that has any, in the order of their numbers. */
  readonly elasticIps: Readonly<Record<string, readonly string[]>>;
  readonly #vpc: ec2.IVpc;

  constructor(
    scope: Construct,
    id: string,
    props: { vpc: ec2.IVpc; cluster: string; spec: contract.PublicSpec },
  ) {
    super(scope, id);
    const { vpc, cluster, spec } = props;
    this.#vpc = vpc;
    Tags.of(this).add(tagKeys.cluster, cluster);
    const groups = contract.openGroups(spec);
    const withAddresses = groups.filter(({ elasticIps }) => elasticIps > 0);
    this.elasticIps = Object.fromEntries(withAddresses.map((group) => [group.name, this.#allocate(group)]));
    for (const { name, ports, sources } of groups) {
      const securityGroup = this.securityGroupOf(name);
      const ofNodes = contract.admittedGroups(spec, name).flatMap((each) => this.elasticIps[each.name] ?? []);
      for (const source of [...sources, ...ofNodes.map((address) => `${address}/32`)]) {
        for (const range of ports)
          securityGroup.addIngressRule(ec2.Peer.ipv4(source), portOf(range), 'public');
      }
      Validations.of(securityGroup).acknowledge({
        id: 'AwsSolutions-EC23',
        reason: 'The spec opens these ports with `public`.',
      });
    }
  }

  /** Creates the security group at the first call. Nodes have it beside the one that they all share. */
  securityGroupOf(group: string): ec2.SecurityGroup {
    const known = this.node.tryFindChild(`Group-${group}`);
    if (known !== undefined) return known as ec2.SecurityGroup;
    const securityGroup = new ec2.SecurityGroup(this, `Group-${group}`, {
      vpc: this.#vpc,
      description: `The group ${group} of a Skep cluster`,
    });
    Tags.of(securityGroup).add(tagKeys.group, group);
    return securityGroup;
  }

  /** A new id would release the address, so the id has only the group and the number. */
  #allocate({ name, elasticIps }: { name: string; elasticIps: number }): string[] {
    return Array.from({ length: elasticIps }, (_, at) => {
      const address = new ec2.CfnEIP(this, `Address-${name}-${at + 1}`, { domain: 'vpc' });
      Tags.of(address).add(tagKeys.group, name);
      Tags.of(address).add(tagKeys.number, `${at + 1}`);
      return address.attrPublicIp;
    });
  }
}

function portOf({ protocol, first, last }: contract.PortRange): ec2.Port {
  return protocol === 'tcp' ? ec2.Port.tcpRange(first, last) : ec2.Port.udpRange(first, last);
}
