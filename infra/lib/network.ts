/**
 * Where a deployment stands: subnets for machines, whose addresses are given out by arithmetic and so are shared with
 * nobody, and subnets for the control API. Its own network has no NAT gateway: instances have public addresses, nothing
 * reaches in, and DynamoDB and S3 are reached past the internet.
 */
import { Annotations, Fn, Stack, Token, Validations } from 'aws-cdk-lib';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import { Construct } from 'constructs';

/** A subnet in which machines stand. */
export interface NodeSubnet {
  readonly subnetId: string;
  /** Name of its availability zone. */
  readonly zone: string;
  /** IPv4 range, for instance `10.83.16.0/20`. */
  readonly cidr: string;
}

/** A VPC and the subnets that Skep uses in it. Pass a `Network`, or a plain object for your own VPC. */
export interface INetwork {
  readonly vpc: ec2.IVpc;
  /**
   * Subnets reserved for nodes. Skep assigns their addresses itself, so nothing else may use them. They must
   * reach ECR and the control API. An imported subnet needs its zone and its `ipv4CidrBlock`.
   */
  readonly nodeSubnets: ec2.SubnetSelection;
  /** Subnets for the control API, which must reach the AWS APIs. A load balancer needs two public ones. */
  readonly controlSubnets: ec2.SubnetSelection;
}

export interface NetworkProps {
  /**
   * IPv4 range, /16 to /18.
   * @default 10.83.0.0/16
   */
  readonly cidr?: string;
  /**
   * Names of availability zones, 1 to 3.
   * @default - the first two of the region, since some have no more
   */
  readonly zones?: readonly string[];
}

export interface NetworkAttributes {
  readonly vpcId: string;
  /** Subnets for machines alone; they must reach ECR, and have a route back to the control API. */
  readonly nodeSubnets: readonly NodeSubnet[];
  /** Subnets for the control API, which must reach AWS's endpoints; in two zones for a load balancer. */
  readonly controlSubnets: readonly { readonly subnetId: string; readonly zone: string }[];
}

const defaultCidr = '10.83.0.0/16';
/** Some regions give an account no more. */
const defaultZones = 2;
const mostZones = 3;
/** 4,091 addresses in each zone. */
const nodeSubnetBits = 20;
const controlSubnetBits = 26;

export class Network extends Construct implements INetwork {
  /** A network that is there already. It is not changed. */
  static fromAttributes(scope: Construct, id: string, attributes: NetworkAttributes): INetwork {
    const { vpcId, nodeSubnets, controlSubnets } = attributes;
    checkSubnets(nodeSubnets, controlSubnets);
    const imported = new Construct(scope, id);
    const vpc = ec2.Vpc.fromVpcAttributes(imported, 'Vpc', {
      vpcId,
      availabilityZones: [...new Set([...nodeSubnets, ...controlSubnets].map(({ zone }) => zone))],
    });
    const importSubnet = ({ subnetId, zone, cidr }: { subnetId: string; zone: string; cidr?: string }) =>
      ec2.Subnet.fromSubnetAttributes(imported, subnetId, {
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
      nodeSubnets: { subnets: nodeSubnets.map(importSubnet) },
      controlSubnets: { subnets: controlSubnets.map(importSubnet) },
    };
  }

  readonly vpc: ec2.IVpc;
  readonly nodeSubnets: ec2.SubnetSelection = { subnetGroupName: 'Nodes' };
  readonly controlSubnets: ec2.SubnetSelection = { subnetGroupName: 'Control' };

  constructor(scope: Construct, id: string, { cidr = defaultCidr, zones }: NetworkProps = {}) {
    super(scope, id);
    checkCidr(cidr);
    if (zones !== undefined) checkZones(zones, Stack.of(this).region);
    const vpc = new ec2.Vpc(this, 'Vpc', {
      ipAddresses: ec2.IpAddresses.cidr(cidr),
      availabilityZones: zones === undefined ? firstZones(defaultZones) : [...zones],
      natGateways: 0,
      restrictDefaultSecurityGroup: false,
      subnetConfiguration: [
        {
          name: 'Nodes',
          subnetType: ec2.SubnetType.PUBLIC,
          cidrMask: nodeSubnetBits,
          mapPublicIpOnLaunch: true,
        },
        {
          name: 'Control',
          subnetType: ec2.SubnetType.PUBLIC,
          cidrMask: controlSubnetBits,
          mapPublicIpOnLaunch: true,
        },
      ],
      gatewayEndpoints: {
        DynamoDb: { service: ec2.GatewayVpcEndpointAwsService.DYNAMODB },
        S3: { service: ec2.GatewayVpcEndpointAwsService.S3 },
      },
    });
    Validations.of(vpc).acknowledge({
      id: 'AwsSolutions-VPC7',
      reason:
        'A swarm makes flows by the thousand, and logs of them would cost more than its instances. Who wants them adds a flow log to `vpc`.',
    });
    this.vpc = vpc;
  }
}

/** Resolves the node subnets. Throws if a selection is empty or the two selections overlap. */
export function selectNodeSubnets({ vpc, nodeSubnets, controlSubnets }: INetwork): NodeSubnet[] {
  const { subnets, isPendingLookup } = vpc.selectSubnets(nodeSubnets);
  // `Vpc.fromLookup` returns placeholders until the CDK CLI has fetched the VPC.
  if (isPendingLookup) return [];
  checkSubnets(subnets, vpc.selectSubnets(controlSubnets).subnets);
  return subnets.map(({ subnetId, availabilityZone, ipv4CidrBlock }) => ({
    subnetId,
    zone: availabilityZone,
    cidr: ipv4CidrBlock,
  }));
}

function checkSubnets(
  nodes: readonly { subnetId: string }[],
  control: readonly { subnetId: string }[],
): void {
  if (nodes.length === 0 || control.length === 0) {
    throw new Error('Select at least one subnet for nodes and one for the control API.');
  }
  const shared = control.find(({ subnetId }) => nodes.some((node) => node.subnetId === subnetId));
  if (shared !== undefined) {
    const name = Construct.isConstruct(shared) ? shared.node.path : shared.subnetId;
    throw new Error(`${name} is reserved for nodes. Choose another subnet for the control API.`);
  }
}

/** Those of whichever region it is deployed to. */
function firstZones(count: number): string[] {
  return Array.from({ length: count }, (_, index) => Fn.select(index, Fn.getAzs()));
}

function checkCidr(cidr: string): void {
  const bits = Number(/^\d{1,3}(?:\.\d{1,3}){3}\/(1[6-8])$/.exec(cidr)?.[1]);
  if (Number.isNaN(bits)) {
    throw new Error(
      `${cidr} has no room for three zones: give an IPv4 range from /16 to /18, as ${defaultCidr}`,
    );
  }
}

function checkZones(zones: readonly string[], region: string): void {
  if (zones.length < 1 || zones.length > mostZones || new Set(zones).size !== zones.length) {
    throw new Error(`give 1 to ${mostZones} different zones, not ${zones.join(', ') || 'none'}`);
  }
  const home = Token.isUnresolved(region) ? regionOf(zones[0]!) : region;
  for (const zone of zones) {
    if (regionOf(zone) !== home || home === undefined) {
      const place = home === undefined ? '' : ` in ${home}`;
      throw new Error(`there is no zone ${zone}${place}: give names as ${home ?? 'eu-central-1'}a`);
    }
  }
}

/** `eu-central-1a`, or a local zone as `us-west-2-lax-1a`, whose region comes first. */
function regionOf(zone: string): string | undefined {
  return /^([a-z]{2}(?:-[a-z]+)+-\d+)(?:-[a-z]+-\d+)?[a-z]$/.exec(zone)?.[1];
}
