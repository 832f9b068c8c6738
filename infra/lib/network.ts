import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { Annotations, Aws, CfnRule, Fn, Stack, Token, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';

/** A node subnet, in the format that the control API and the `deploy` function read. */
export interface NodeSubnet {
  readonly subnetId: string;
  /** Availability zone name. */
  readonly zone: string;
  /** IPv4 range, for instance `10.83.16.0/20`. */
  readonly cidr: string;
}

/** A VPC and the subnets that Skep uses in it. Pass a `Network`, or a plain object for your own VPC. */
export interface INetwork {
  readonly vpc: ec2.IVpc;
  /**
   * Subnets reserved for bootstrap and index nodes. Skep assigns their addresses itself, so nothing else may use
   * them. They must reach ECR and the control API. An imported subnet needs its zone and its `ipv4CidrBlock`.
   */
  readonly nodeSubnets: ec2.SubnetSelection;
  /** Subnets for peers, one per zone. They have the same needs as `nodeSubnets`, but others may use them too. */
  readonly peerSubnets: ec2.SubnetSelection;
  /** Subnets for the control API, which must reach the AWS APIs. A load balancer needs two public ones. */
  readonly controlSubnets: ec2.SubnetSelection;
}

/** Properties of a new `Network`. */
export interface NetworkProps {
  /**
   * IPv4 range, /16 to /18.
   * @default 10.83.0.0/16
   */
  readonly cidr?: string;
  /**
   * One to three availability zones. A number takes the first zones of the region, and a list names them.
   * @default 2
   */
  readonly zones?: number | readonly string[];
}

/** The IDs of an existing VPC and its subnets, for `Network.fromAttributes`. */
export interface NetworkAttributes {
  readonly vpcId: string;
  /** Subnets reserved for bootstrap and index nodes. They must reach ECR and the control API. */
  readonly nodeSubnets: readonly NodeSubnet[];
  /** Subnets for peers, one per zone. They must reach ECR and the control API. */
  readonly peerSubnets: readonly NodeSubnet[];
  /** Subnets for the control API, which must reach the AWS APIs. A load balancer needs two zones. */
  readonly controlSubnets: readonly { readonly subnetId: string; readonly zone: string }[];
}

export const DEFAULT_CIDR = '10.83.0.0/16';
/** The default is two zones, because some regions offer no more. */
const DEFAULT_ZONES = 2;
const MAX_ZONES = 3;
/** The only region in which AWS gives a new account fewer than three zones. */
const REGION_WITH_TWO_ZONES = 'us-west-1';
/** Prefix length. A /20 subnet has 4,091 usable addresses for the peers of one zone. */
const PEER_SUBNET_BITS = 20;
const NODE_SUBNET_BITS = 22;
const CONTROL_SUBNET_BITS = 26;

/**
 * The deployment's network, with separate subnets for peers, for other nodes and for the control API. EC2 chooses
 * the addresses of peers. In a shared subnet, it could give away the address of a dead bootstrap node.
 *
 * A new VPC has no NAT gateway. Instances have public addresses, and their security groups block
 * inbound traffic from the internet. DynamoDB and S3 traffic uses gateway endpoints.
 *
 * The constructor throws if `cidr` or `zones` is not valid.
 *
 * @example
 * const network = new Network(stack, 'Network', { cidr: '10.90.0.0/16', zones: 3 });
 * new Cluster(stack, 'Bees', { network });
 */
export class Network extends Construct implements INetwork {
  /** Imports an existing VPC by its IDs, without changing it. */
  static fromAttributes(scope: Construct, id: string, attributes: NetworkAttributes): INetwork {
    const { vpcId, nodeSubnets, peerSubnets, controlSubnets } = attributes;
    checkSubnets(nodeSubnets, peerSubnets, controlSubnets);
    const imported = new Construct(scope, id);
    const vpc = ec2.Vpc.fromVpcAttributes(imported, 'Vpc', {
      vpcId,
      availabilityZones: [
        ...new Set([...nodeSubnets, ...peerSubnets, ...controlSubnets].map(({ zone }) => zone)),
      ],
    });
    // Peers and the control API may share a subnet, so the ids name the list too.
    const importSubnet =
      (list: string) =>
      ({ subnetId, zone, cidr }: { subnetId: string; zone: string; cidr?: string }) =>
        ec2.Subnet.fromSubnetAttributes(imported, `${list}-${subnetId}`, {
          subnetId,
          availabilityZone: zone,
          ipv4CidrBlock: cidr,
        });
    Annotations.of(imported).acknowledgeWarning(
      '@aws-cdk/aws-ec2:noSubnetRouteTableId',
      'Skep adds no routes.',
    );
    return {
      vpc,
      nodeSubnets: { subnets: nodeSubnets.map(importSubnet('nodes')) },
      peerSubnets: { subnets: peerSubnets.map(importSubnet('peers')) },
      controlSubnets: { subnets: controlSubnets.map(importSubnet('control')) },
    };
  }

  readonly vpc: ec2.IVpc;
  readonly nodeSubnets: ec2.SubnetSelection = { subnetGroupName: 'Nodes' };
  readonly peerSubnets: ec2.SubnetSelection = { subnetGroupName: 'Peers' };
  readonly controlSubnets: ec2.SubnetSelection = { subnetGroupName: 'Control' };

  constructor(
    scope: Construct,
    id: string,
    { cidr = DEFAULT_CIDR, zones = DEFAULT_ZONES }: NetworkProps = {},
  ) {
    super(scope, id);
    checkCidr(cidr);
    if (typeof zones === 'number') checkZoneCount(this, zones);
    else checkZones(this, zones);
    const vpc = new ec2.Vpc(this, 'Vpc', {
      ipAddresses: ec2.IpAddresses.cidr(cidr),
      availabilityZones: typeof zones === 'number' ? firstZones(this, zones) : [...zones],
      natGateways: 0,
      restrictDefaultSecurityGroup: false,
      subnetConfiguration: [
        publicSubnets('Peers', PEER_SUBNET_BITS),
        publicSubnets('Nodes', NODE_SUBNET_BITS),
        publicSubnets('Control', CONTROL_SUBNET_BITS),
      ],
      gatewayEndpoints: {
        DynamoDb: { service: ec2.GatewayVpcEndpointAwsService.DYNAMODB },
        S3: { service: ec2.GatewayVpcEndpointAwsService.S3 },
      },
    });
    Validations.of(vpc).acknowledge({
      id: 'AwsSolutions-VPC7',
      reason:
        'A swarm creates thousands of flows, so flow logs would cost more than the instances. Users can add them to `vpc`.',
    });
    this.vpc = vpc;
  }
}

function publicSubnets(name: string, cidrMask: number): ec2.SubnetConfiguration {
  return { name, subnetType: ec2.SubnetType.PUBLIC, cidrMask, mapPublicIpOnLaunch: true };
}

/** Resolves the subnets of nodes or of peers. Throws if a selection is empty or overlaps `nodeSubnets`. */
export function selectNodeSubnets(
  network: INetwork,
  which: 'nodeSubnets' | 'peerSubnets' = 'nodeSubnets',
): NodeSubnet[] {
  const { vpc, nodeSubnets, peerSubnets, controlSubnets } = network;
  const { subnets, isPendingLookup } = vpc.selectSubnets(network[which]);
  // `Vpc.fromLookup` returns placeholders until the CDK CLI has fetched the VPC.
  if (isPendingLookup) return [];
  const select = (selection: ec2.SubnetSelection) => vpc.selectSubnets(selection).subnets;
  checkSubnets(select(nodeSubnets), select(peerSubnets), select(controlSubnets));
  return subnets.map(({ subnetId, availabilityZone, ipv4CidrBlock }) => ({
    subnetId,
    zone: availabilityZone,
    cidr: ipv4CidrBlock,
  }));
}

function checkSubnets(
  nodes: readonly { subnetId: string }[],
  peers: readonly { subnetId: string }[],
  control: readonly { subnetId: string }[],
): void {
  if (nodes.length === 0 || peers.length === 0 || control.length === 0) {
    throw new Error('Select at least one subnet each for nodes, for peers and for the control API.');
  }
  const shared = [...peers, ...control].find(({ subnetId }) =>
    nodes.some((node) => node.subnetId === subnetId),
  );
  if (shared !== undefined) {
    const name = Construct.isConstruct(shared) ? shared.node.path : shared.subnetId;
    throw new Error(
      `${name} is reserved for nodes that keep their addresses. Choose other subnets for peers and the control API.`,
    );
  }
}

/**
 * `Fn::GetAZs` leaves out the zones whose default subnet the account has deleted, and may then lack a third one. So a stack with an
 * account and a region takes three zones from the CDK's lookup. Two zones always come from `Fn::GetAZs`, because the lookup could
 * move the subnets of a deployed stack.
 */
function firstZones(scope: Construct, count: number): string[] {
  const known = count > DEFAULT_ZONES ? Stack.of(scope).availabilityZones : [];
  if (known.length >= count) return known.slice(0, count);
  return Array.from({ length: count }, (_, index) => Fn.select(index, Fn.getAzs()));
}

function checkCidr(cidr: string): void {
  const bits = Number(/^\d{1,3}(?:\.\d{1,3}){3}\/(1[6-8])$/.exec(cidr)?.[1]);
  if (Number.isNaN(bits)) {
    throw new Error(
      `${cidr} is not a supported range. Use an IPv4 range from /16 to /18, such as ${DEFAULT_CIDR}.`,
    );
  }
}

function checkZoneCount(scope: Construct, count: number): void {
  if (!Number.isInteger(count) || count < 1 || count > MAX_ZONES)
    throw new Error(`Choose 1 to ${MAX_ZONES} zones, not ${count}.`);
  if (count <= DEFAULT_ZONES) return;
  const { availabilityZones, region } = Stack.of(scope);
  const advice = `Set \`zones: ${DEFAULT_ZONES}\`, or choose another region.`;
  if (availabilityZones.some(Token.isUnresolved)) {
    const assert = Fn.conditionNot(Fn.conditionEquals(Aws.REGION, REGION_WITH_TWO_ZONES));
    const assertDescription = `Most accounts have only 2 zones in ${REGION_WITH_TWO_ZONES}. ${advice} If yours has 3, name them.`;
    new CfnRule(scope, 'EnoughZones', { assertions: [{ assert, assertDescription }] });
  } else if (availabilityZones.length < count) {
    throw new Error(`The account has only ${availabilityZones.length} zones in ${region}. ${advice}`);
  }
}

function checkZones(scope: Construct, zones: readonly string[]): void {
  if (zones.length < 1 || zones.length > MAX_ZONES || new Set(zones).size !== zones.length) {
    throw new Error(`Choose 1 to ${MAX_ZONES} different zones, not ${zones.join(', ') || 'none'}.`);
  }
  checkRegionOfZones(scope, zones);
}

/** Throws if a zone is not in the stack's region. If that is unknown, CloudFormation checks it before it creates anything. */
export function checkRegionOfZones(scope: Construct, zones: readonly string[]): void {
  const { region } = Stack.of(scope);
  const advice = `Set \`zones: ${zones.length}\` to take the first zones of the region`;
  const home = Token.isUnresolved(region) ? regionOf(zones[0]!) : region;
  for (const zone of zones) {
    if (regionOf(zone) !== home || home === undefined) {
      const place = home === undefined ? '' : ` in ${home}`;
      throw new Error(
        `There is no zone ${zone}${place}. ${advice}, or use a name such as ${home ?? 'eu-central-1'}a.`,
      );
    }
  }
  if (!Token.isUnresolved(region)) return;
  const assert = Fn.conditionEquals(Aws.REGION, home);
  const assertDescription = `The zone ${zones[0]} is not in the region of this stack. ${advice}, or deploy to ${home}.`;
  new CfnRule(scope, 'RegionOfZones', { assertions: [{ assert, assertDescription }] });
}

/** Returns the region of a zone (`eu-central-1a`) or a Local Zone (`us-west-2-lax-1a`). */
function regionOf(zone: string): string | undefined {
  return /^([a-z]{2}(?:-[a-z]+)+-\d+)(?:-[a-z]+-\d+)?[a-z]$/.exec(zone)?.[1];
}
