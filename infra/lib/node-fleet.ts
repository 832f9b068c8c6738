import { ENGINE_PORT, type FleetSettings } from '@skep/contract';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import { Aws, Stack } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { type ContainerHostProps, containerHost, rootVolume, type VolumeProps } from './container-host.ts';
import { instanceRole } from './instance-role.ts';
import { grantImageLookup, grantLaunch, grantTerminate } from './machine-grants.ts';
import { type INetwork, selectNodeSubnets } from './network.ts';
import { admitService, awsManagedKey, grantVolumeKeys } from './volume-key.ts';

/** The repositories that the nodes of every deployment may pull from. */
const GROUP_IMAGES = `arn:${Aws.PARTITION}:ecr:${Aws.REGION}:${Aws.ACCOUNT_ID}:repository/skep-groups/*`;

/** Properties of a `NodeFleet`. `Cluster` sets them from its own. */
export interface NodeFleetProps extends ContainerHostProps, VolumeProps {
  readonly network: INetwork;
  /** Holds the image that instances may pull. A public image needs none. */
  readonly repository?: ecr.IRepository | undefined;
  /**
   * Value of the `skep:deployment` tag, which every launched instance must have.
   * @default - the stack name
   */
  readonly deploymentName?: string;
  /**
   * The groups that run on Spot instances, such as `['cache']`. A role, such as `peer`, stands for all its groups.
   * @default - none
   */
  readonly spotGroups?: readonly string[];
  /**
   * Launches a node on demand if its first attempt on Spot fails. Needs `spotGroups`.
   * @default false
   */
  readonly onDemandFallback?: boolean;
}

/**
 * The ring's UDP port. A refused TCP connection to this port proves that the agent has exited. Index nodes are
 * not in the ring, and serve the index at this TCP port.
 */
const RING_PORT = 6882;
/** The service that pauses a node. See contract/src/aws/instance.ts. */
const FREEZER_PORT = 24;

/**
 * The nodes' launch template, security group and instance role. This construct launches nothing: the
 * `deploy` function does, with the permissions from `grantLaunch`.
 *
 * The constructor throws if the instance type does not match the architecture, or if `onDemandFallback` is set
 * while no group uses Spot.
 *
 * @example
 * // Let the nodes of a cluster accept connections from your own server.
 * const { fleet } = new Cluster(stack, 'Bees');
 * fleet.connections.allowFrom(ec2.Peer.ipv4('10.83.200.4/32'), ec2.Port.tcp(8080));
 */
export class NodeFleet extends Construct implements ec2.IConnectable {
  /** The network rules of all nodes. */
  readonly connections: ec2.Connections;
  /** The `deploy` function adds the subnet, the market and the user data at launch. */
  readonly launchTemplate: ec2.LaunchTemplate;
  readonly securityGroup: ec2.SecurityGroup;
  /** The instance role. Programs get none of its rights, so grant those to `Cluster.roleOf(group)`. */
  readonly role: iam.Role;
  readonly network: INetwork;
  /** The instance type of nodes whose cluster lists none. */
  readonly instanceType: ec2.InstanceType;
  readonly #deploymentName: string;
  /** Undefined for the default AMI, whose new releases must not replace the nodes. */
  readonly #declaredAmi: string | undefined;
  readonly #usesSpot: boolean;
  readonly #market: Omit<FleetSettings, 'subnets'>;

  constructor(scope: Construct, id: string, props: NodeFleetProps) {
    super(scope, id);
    const { network, repository, spotGroups = [], onDemandFallback = false } = props;
    const host = containerHost(props);
    this.network = network;
    this.instanceType = host.instanceType;
    this.#deploymentName = props.deploymentName ?? Stack.of(this).stackName;
    this.#declaredAmi = props.machineImage?.getImage(this).imageId;
    this.#usesSpot = spotGroups.length > 0;
    if (onDemandFallback && !this.#usesSpot)
      throw new Error('onDemandFallback applies only to nodes on Spot. Set spot too, or remove it.');
    this.#market = { spotGroups: [...spotGroups], onDemandFallback };

    this.securityGroup = new ec2.SecurityGroup(this, 'SecurityGroup', {
      vpc: network.vpc,
      description: 'Machines of a Skep cluster: they reach each other, nobody else reaches them',
    });
    this.connections = this.securityGroup.connections;
    // Programs and other clients choose their own ports. A node must reach neither SSH nor the freezer of another.
    for (const [port, what] of [
      [ec2.Port.tcpRange(FREEZER_PORT + 1, 65_535), 'TCP between nodes'],
      [ec2.Port.udpRange(FREEZER_PORT + 1, 65_535), 'UDP between nodes'],
    ] as const) {
      this.securityGroup.addIngressRule(this.securityGroup, port, what);
    }

    this.role = instanceRole(this, 'Role', 'Lets a node pull the image and accept Session Manager sessions');
    repository?.grantPull(this.role);
    ecr.AuthorizationToken.grantRead(this.role);
    this.role.addToPrincipalPolicy(
      new iam.PolicyStatement({
        sid: 'PullImagesOfGroups',
        actions: ['ecr:BatchGetImage', 'ecr:GetDownloadUrlForLayer'],
        resources: [GROUP_IMAGES],
      }),
    );
    acknowledgeWildcard(
      this.role,
      GROUP_IMAGES,
      'Users create these repositories for the images of their groups.',
    );
    const instanceProfile = new iam.InstanceProfile(this, 'InstanceProfile', { role: this.role });

    if (props.volumeKey && this.#usesSpot) admitService(this, props.volumeKey, 'spot');
    const volume = rootVolume({ ...props, volumeKey: props.volumeKey ?? awsManagedKey(this) });
    this.launchTemplate = new ec2.LaunchTemplate(this, 'Template', {
      ...host,
      instanceProfile,
      securityGroup: this.securityGroup,
      blockDevices: [volume],
      requireImdsv2: true,
      httpTokens: ec2.LaunchTemplateHttpTokens.REQUIRED,
      // A limit of one hop blocks the instance metadata service for containers on a bridge network. The
      // agent uses the host network, so the user data blocks it with a firewall rule.
      httpPutResponseHopLimit: 1,
      // The instance powers off when its agent exits, and is never used again.
      instanceInitiatedShutdownBehavior: ec2.InstanceInitiatedShutdownBehavior.TERMINATE,
    });
  }

  /** The settings whose change makes a node outdated. A cluster's spec can add a group's image, and other instance types. */
  baseRevision(image: string): { image: string; instanceTypes: string[]; ami?: string } {
    const ami = this.#declaredAmi;
    return { image, instanceTypes: [this.instanceType.toString()], ...(ami && { ami }) };
  }

  /**
   * The revision of new machines, as JSON for an environment variable. CloudFormation looks the default AMI up at each deployment.
   * Only this value contains that AMI, because a new release must not change the declared cluster.
   */
  revisionJson(image: string): string {
    const defaultAmi = this.#declaredAmi === undefined ? this.launchTemplate.imageId : undefined;
    return Stack.of(this).toJsonString({ ...this.baseRevision(image), defaultAmi });
  }

  /** The template's ID, version and security group, as JSON for an environment variable. */
  get launchTemplateJson(): string {
    const { launchTemplateId, latestVersionNumber } = this.launchTemplate;
    const { securityGroupId } = this.securityGroup;
    return Stack.of(this).toJsonString({
      id: launchTemplateId,
      version: latestVersionNumber,
      securityGroupId,
    });
  }

  /** The node subnets, as JSON for an environment variable. */
  get subnetsJson(): string {
    return Stack.of(this).toJsonString(selectNodeSubnets(this.network));
  }

  /** The subnets of peers and the groups on Spot, as JSON for an environment variable. */
  get fleetJson(): string {
    const subnets = selectNodeSubnets(this.network, 'peerSubnets');
    return Stack.of(this).toJsonString({ subnets, ...this.#market });
  }

  /** Lets the members of `group` search the index nodes, exchange files with the peers, and pause nodes. */
  allowControlFrom(group: ec2.ISecurityGroup): void {
    this.securityGroup.addIngressRule(group, ec2.Port.tcp(ENGINE_PORT), 'imports and copies');
    this.securityGroup.addIngressRule(group, ec2.Port.tcp(RING_PORT), 'searches');
    this.securityGroup.addIngressRule(group, ec2.Port.tcp(FREEZER_PORT), 'pause faults');
  }

  /** Allows listing instances, and launching tagged ones from this fleet's template into its subnets. */
  grantLaunch(grantee: iam.IGrantable): void {
    grantLaunch(grantee, this.#deploymentName, {
      launchTemplateId: this.launchTemplate.launchTemplateId!,
      subnetIds: [...selectNodeSubnets(this.network), ...selectNodeSubnets(this.network, 'peerSubnets')].map(
        ({ subnetId }) => subnetId,
      ),
      securityGroupId: this.securityGroup.securityGroupId,
      instanceRole: this.role,
      usesSpot: this.#usesSpot,
    });
    grantVolumeKeys(grantee);
    grantImageLookup(grantee, this.launchTemplate);
  }

  /** Allows terminating this deployment's machines only. */
  grantTerminate(grantee: iam.IGrantable): void {
    grantTerminate(grantee, this.#deploymentName);
  }
}

/** Lets the control API look up the digests of the tags in those repositories. */
export function grantGroupDigests(role: iam.Role): void {
  role.addToPrincipalPolicy(
    new iam.PolicyStatement({
      sid: 'ResolveTagsOfGroups',
      actions: ['ecr:BatchGetImage'],
      resources: [GROUP_IMAGES],
    }),
  );
  acknowledgeWildcard(role, GROUP_IMAGES, 'Users create these repositories after the deployment.');
}
