/**
 * Turns the security groups that MiniStack stores into a firewall for each guest. Skep allows all outgoing traffic, so only the
 * inbound rules are enforced.
 * https://docs.aws.amazon.com/vpc/latest/userguide/security-group-rules.html
 */
import type { IpPermission, SecurityGroup } from '@aws-sdk/client-ec2';
import { holdsItsAddress, type Instance, type Instances } from './instances.ts';
import type { Records } from './records.ts';

export class SecurityGroups {
  readonly #instances: Instances;
  readonly #records: Records;
  #stored: readonly SecurityGroup[] = [];

  constructor(components: { instances: Instances; records: Records }) {
    this.#instances = components.instances;
    this.#records = components.records;
  }

  async refresh(): Promise<void> {
    this.#stored = await this.#records.securityGroups();
  }

  /** Input for `nft` that replaces the guest's table. `gateway` stands for AWS's own services, which no rule can block. */
  firewallOf({ launch }: Instance, gateway: string): string {
    const rules = this.#stored
      .filter(({ GroupId }) => launch.securityGroupIds.includes(GroupId!))
      .flatMap(({ IpPermissions = [] }) => IpPermissions)
      .flatMap((permission) =>
        this.#sourcesOf(permission).map((source) => `ip saddr ${source} ${portsOf(permission)} accept`),
      );
    return `table ip security_groups
delete table ip security_groups
table ip security_groups {
  chain inbound {
    type filter hook input priority 10; policy drop
    iifname lo accept
    ct state established, related accept
    ip saddr ${gateway} accept
    ${rules.join('\n    ')}
  }
}
`;
  }

  /** A rule that names a security group matches only the private addresses of its members. */
  #sourcesOf({ IpRanges = [], UserIdGroupPairs = [] }: IpPermission): string[] {
    const members = this.#instances
      .all()
      .filter(holdsItsAddress)
      .filter(({ launch }) =>
        UserIdGroupPairs.some(({ GroupId }) => launch.securityGroupIds.includes(GroupId!)),
      );
    return [...IpRanges.map(({ CidrIp }) => CidrIp!), ...members.map(({ address }) => address)];
  }
}

function portsOf({ IpProtocol, FromPort, ToPort }: IpPermission): string {
  if (IpProtocol === '-1') return '';
  if (IpProtocol !== 'tcp' && IpProtocol !== 'udp') return `ip protocol ${IpProtocol}`;
  return `${IpProtocol} dport ${FromPort === ToPort ? FromPort : `${FromPort}-${ToPort}`}`;
}
