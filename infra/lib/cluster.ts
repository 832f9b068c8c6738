import * as contract from '@skep/contract';
import { version } from '@skep/contract/versions';
import * as backup from 'aws-cdk-lib/aws-backup';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as logs from 'aws-cdk-lib/aws-logs';
import {
  Annotations,
  CfnOutput,
  type CustomResource,
  Duration,
  Fn,
  Lazy,
  type RemovalPolicy,
  Stack,
} from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import * as z from 'zod';
import { acknowledgeWildcard } from './acknowledgements.ts';
import { addBucketRemoval } from './bucket-removal.ts';
import { type Architecture, DEFAULT_ARCHITECTURE, type VolumeProps } from './container-host.ts';
import type { DomainProps } from './control-load-balancer.ts';
import { ControlPlane } from './control-plane.ts';
import { type ClusterSpec, DeclaredCluster, importRepository } from './declared-cluster.ts';
import { createdLogs, createLogs, deploymentLogs, grantLogs } from './deployment-logs.ts';
import { Functions } from './functions.ts';
import { GroupBuilder } from './group-builder.ts';
import { ImageBuilder, localImage } from './image-builder.ts';
import { lifecycleResource } from './invocation.ts';
import { type AlertProps, Monitoring } from './monitoring.ts';
import { checkRegionOfZones, DEFAULT_CIDR, type INetwork, Network } from './network.ts';
import { grantGroupDigests, NodeFleet } from './node-fleet.ts';
import { ProgramDisks } from './program-disks.ts';
import { PublicAccess } from './public-access.ts';
import { grantSecrets, type SecretSource } from './secret-grants.ts';
import { createServiceLinkedRole } from './service-linked-roles.ts';
import { BACKUP_TAG, tagDeployment } from './tags.ts';
import { Watchdog } from './watchdog.ts';
import { connectFunctions, invokePolicy } from './wiring.ts';

/** The names of the options that the user has set, and of those that the user leaves out on purpose. */
export interface OptionNames {
  readonly given: readonly string[];
  readonly unset: readonly string[];
}

/** Properties of a `Cluster`. All are optional. */
export interface ClusterProps extends VolumeProps, AlertProps {
  /**
   * The cluster to start. Pass `false` to deploy only the infrastructure and create clusters later.
   * @default - three bootstrap nodes and five peers
   */
  readonly cluster?: ClusterSpec | false;
  /**
   * The name of the cluster that the stack has declared so far. An update that renames or removes that cluster
   * deletes it, and so fails without this property. Its disks follow the `removalPolicy` of the last deployment.
   * @default - no cluster may be deleted
   */
  readonly replace?: string;
  /**
   * The later version of Skep that the stack has now. A deployment of an earlier version fails without this property.
   * @default - the stack never goes back to an earlier version, except in a rollback
   */
  readonly downgradeFrom?: string;
  /**
   * What happens to the disks of programs in a destroy, with `replace`, and in a call of the `teardown` function. A later
   * cluster of the same name and deployment gets the disks that stay. With `RETAIN`, a bucket with results or uploaded files
   * stays too. `SNAPSHOT` is not possible.
   * @default RemovalPolicy.RETAIN
   */
  readonly removalPolicy?: RemovalPolicy;
  /**
   * Lets a new cluster start although only some nodes of a group find their earlier disks. An empty member can make a quorum
   * forget data, so set this for one deployment only.
   * @default false
   */
  readonly allowEmptyMembers?: boolean;
  /**
   * Whether a deployment replaces the outdated machines of its cluster, and waits for that. Otherwise an operator
   * does it later, with `skep nodes redeploy --outdated`.
   * @default true
   */
  readonly rollingUpdate?: boolean;
  /**
   * More secrets that programs may use, in the clusters of runs and of `skep up`. A name may have wildcards, as in `lab/*`.
   * @default - only the `secrets` of the declared cluster
   */
  readonly readableSecrets?: readonly SecretSource[];
  /**
   * For an app that takes its settings from the command line, where they are easy to forget. An update fails if an
   * option of the last deployment is in neither list.
   * @default - the app has no options
   */
  readonly options?: OptionNames;
  /**
   * Value of the `skep:deployment` tag on all resources. Must be unique within the account and region.
   * It has 2 to 39 letters, digits and dashes.
   * @default - the stack name
   */
  readonly deploymentName?: string;
  /**
   * Expiry time in ISO 8601. After it, the `reap` function terminates the deployment's instances.
   * @default - never expires
   */
  readonly expiresAt?: string;
  /**
   * The VPC and subnets to deploy into.
   * @default - a new VPC without NAT gateways, in the zones of the cluster's placement
   */
  readonly network?: INetwork;
  /**
   * IPv4 range of the new VPC, /16 to /18. Not allowed together with `network`.
   * @default 10.83.0.0/16
   */
  readonly cidr?: string;
  /**
   * Zones of the new VPC. A number takes the first zones of the region, and a list names them. Not allowed together with `network`.
   * @default - the zones of the cluster's placement, or else the region's first two
   */
  readonly zones?: number | readonly string[];
  /** @default x86_64 */
  readonly architecture?: Architecture;
  /**
   * The groups that run on Spot instances, such as `['cache']`. A role, such as `peer`, stands for all its groups.
   * A group with disks cannot use Spot.
   * @default - none
   */
  readonly spotGroups?: readonly string[];
  /**
   * Launches a node on demand if its first attempt on Spot fails. Needs `spotGroups`.
   * @default false
   */
  readonly onDemandFallback?: boolean;
  /**
   * Instance type of the nodes for which neither the group nor the cluster's placement lists one.
   * @default - the first type of the declared cluster, or else t3.small, or t4g.small for arm64
   */
  readonly nodeInstanceType?: ec2.InstanceType;
  /**
   * Instance type of the control API.
   * @default t3.small, or t4g.small for arm64
   */
  readonly controlInstanceType?: ec2.InstanceType;
  /**
   * AMI of all instances. It must run systemd, cloud-init and Docker, and have `/dev/xvda` as its root device.
   * @default - ECS-optimised Amazon Linux 2023
   */
  readonly machineImage?: ec2.IMachineImage;
  /**
   * Docker base image. It must be Debian with Node 24.
   * @default - node:24-slim from Amazon ECR Public
   */
  readonly baseImage?: string;
  /**
   * A prebuilt image of the same Skep version, as `registry/repository@sha256:…`. It must be in ECR or public.
   * @default - CodeBuild builds the image
   */
  readonly image?: string;
  /**
   * Builds Skep's image with your own Docker engine, for an account without CodeBuild.
   * @default false
   */
  readonly localBuild?: boolean;
  /**
   * Puts a public load balancer in front of the control API.
   * @default - none; users connect through a Session Manager tunnel
   */
  readonly domain?: DomainProps;
}

/**
 * A complete deployment: network, image, Lambda functions, launch templates, control API and schedules. By
 * default it also starts a cluster on this infrastructure, with one EC2 instance for each node.
 *
 * The constructor throws if a name, `cluster` or `expiresAt` is not valid, or if two properties contradict each other.
 * Deleting the stack terminates the nodes. The disks of programs stay, unless `removalPolicy` is `DESTROY`. An update that drops
 * the construct always keeps them.
 *
 * @example
 * // Three bootstrap nodes and 20 peers on Spot, which end after four hours.
 * new Cluster(stack, 'Bees', {
 *   cluster: { bootstrap: 3, peers: 20 },
 *   spotGroups: ['peer'],
 *   expiresAt: new Date(Date.now() + 4 * 3_600_000).toISOString(),
 * });
 *
 * @example
 * // Only the infrastructure. `skep run --runner aws` then creates a cluster for each run.
 * new Cluster(stack, 'Lab', { cluster: false });
 */
export class Cluster extends Construct implements ec2.IConnectable {
  /** The network rules of all nodes, as in `cluster.connections.allowToDefaultPort(database)`. */
  readonly connections: ec2.Connections;
  readonly network: INetwork;
  /** Undefined with a prebuilt image. */
  readonly imageBuilder: ImageBuilder | undefined;
  /** Builds the images of groups with `build`. Undefined with a prebuilt image, which makes a stack without CodeBuild. */
  readonly groupBuilder: GroupBuilder | undefined;
  /** The logs of the whole deployment. A subscription or a metric filter waits until the group exists. */
  readonly logGroup: logs.ILogGroup;
  readonly #logGroup: logs.ILogGroup;
  readonly functions: Functions;
  readonly fleet: NodeFleet;
  readonly controlPlane: ControlPlane;
  readonly watchdog: Watchdog;
  /** The container image, as `registry/repository@sha256:…`. */
  readonly image: string;
  readonly deploymentName: string;
  /** Selects the current disks of all programs, and nothing else, as in `plan.addSelection('Disks', { resources: [cluster.disks] })`. */
  readonly disks: backup.BackupResource;
  /** The Elastic IPs of each group that has any, as in `cluster.elasticIps.boot[0]`. An open swarm has them in `bootstrap`. */
  readonly elasticIps: Readonly<Record<string, readonly string[]>>;
  readonly #cluster: DeclaredCluster | undefined;
  readonly #access: PublicAccess | undefined;
  readonly #disks: ProgramDisks;
  readonly #running: CustomResource | undefined;

  constructor(scope: Construct, id: string, props: ClusterProps = {}) {
    super(scope, id);
    const { cluster = {}, architecture = DEFAULT_ARCHITECTURE, machineImage } = props;
    const deploymentName = props.deploymentName ?? Stack.of(this).stackName;
    const spec =
      cluster === false ? undefined : { ...cluster, name: cluster.name ?? deploymentName.toLowerCase() };
    checkNames(deploymentName, spec?.name);
    checkCluster(props, spec);
    this.#cluster =
      spec && new DeclaredCluster(this, 'Declared', { spec, architecture, spotGroups: props.spotGroups });
    const [firstType] = (spec?.placement?.instanceTypes ?? []).map((name) => new ec2.InstanceType(name));
    if (props.expiresAt !== undefined) checkExpiry(props.expiresAt);
    checkUniqueName(this, deploymentName);
    tagDeployment(this, deploymentName);
    this.deploymentName = deploymentName;
    this.disks = backup.BackupResource.fromTag(BACKUP_TAG, deploymentName);

    if (props.network && (props.cidr || props.zones))
      throw new Error('cidr and zones describe a new VPC. Remove them, or remove network.');
    const { cidr, zones = spec?.placement?.zones } = props;
    this.network =
      props.network ??
      new Network(this, 'Network', {
        ...(cidr === undefined ? {} : { cidr }),
        ...(zones === undefined ? {} : { zones }),
      });
    this.#checkPlacement(spec?.placement, props);
    const logGroup = deploymentLogs(this, deploymentName);
    this.#logGroup = logGroup;
    this.functions = new Functions(this, 'Functions', { logGroup });
    const lifecycle = this.functions.get('lifecycle');
    const logsCreation = createLogs(this, logGroup, lifecycle, deploymentName);
    this.logGroup = createdLogs(this, logGroup, logsCreation);
    // The build and the control API's group and load balancer wait for these resources.
    const preparations = [
      logsCreation,
      createServiceLinkedRole(this, 'AutoScaling', lifecycle),
      ...(props.domain ? [createServiceLinkedRole(this, 'ElasticLoadBalancing', lifecycle)] : []),
    ];
    const { baseImage } = props;
    const local = props.localBuild ? localImage(this, architecture, baseImage) : undefined;
    const image = local?.imageUri ?? props.image;
    if (image === undefined) {
      this.imageBuilder = new ImageBuilder(this, 'Image', { architecture, logGroup, baseImage });
      this.imageBuilder.project.node.addDependency(...preparations);
      this.image = this.#buildImage(this.imageBuilder);
    } else {
      this.image = image;
      this.functions.get('build').addEnvironment('SKEP_PREBUILT_IMAGE', image);
    }
    const repository = (this.imageBuilder ?? local)?.repository ?? repositoryOf(this, this.image);
    const build = this.imageBuilder && this.functions.get('build');

    const host = { architecture, machineImage, volumeKey: props.volumeKey };
    this.fleet = new NodeFleet(this, 'Fleet', {
      ...host,
      network: this.network,
      repository,
      deploymentName,
      volumeGiB: props.volumeGiB,
      volumeThroughput: props.volumeThroughput,
      instanceType: props.nodeInstanceType ?? firstType,
      ...(props.spotGroups === undefined ? {} : { spotGroups: props.spotGroups }),
      onDemandFallback: props.onDemandFallback ?? false,
    });
    this.connections = this.fleet.connections;
    // Another name means another cluster. Both run during that update, so they cannot share addresses.
    this.#access =
      spec &&
      new PublicAccess(this, `Access-${spec.name}`, {
        vpc: this.network.vpc,
        cluster: spec.name,
        spec: this.#cluster!.publicSpec,
      });
    this.elasticIps = this.#access?.elasticIps ?? {};
    this.controlPlane = new ControlPlane(this, 'ControlPlane', {
      ...host,
      network: this.network,
      image: this.image,
      repository,
      deploymentName,
      logGroup,
      deploy: this.functions.get('deploy'),
      teardown: this.functions.get('teardown'),
      build,
      lifecycle,
      nodeSecurityGroup: this.fleet.securityGroup,
      instanceType: props.controlInstanceType,
      ...(props.domain === undefined ? {} : { domain: props.domain }),
      ...(props.expiresAt === undefined ? {} : { expiresAt: props.expiresAt }),
    });
    grantSecrets(
      this.controlPlane.role,
      [this.#cluster?.secrets, props.readableSecrets].flatMap((each) => each ?? []),
    );
    grantGroupDigests(this.controlPlane.role);
    this.#cluster?.grantImages({ nodes: this.fleet.role, controlApi: this.controlPlane.role });
    const bucket = this.controlPlane.state.bundles;
    this.groupBuilder = build && new GroupBuilder(this, 'Groups', { architecture, logGroup, bucket, build });
    this.groupBuilder?.repository.grantPull(this.fleet.role);
    this.fleet.allowControlFrom(this.controlPlane.securityGroup);
    this.controlPlane.group.node.addDependency(...preparations);
    this.controlPlane.door?.loadBalancer.node.addDependency(...preparations);
    // `reap` must know a new expiry time first. Otherwise it could delete the load balancer after the check.
    this.controlPlane.door?.naming.node.addDependency(this.functions.get('reap'));
    connectFunctions({
      logGroup,
      functions: this.functions,
      fleet: this.fleet,
      controlPlane: this.controlPlane,
      deploymentName,
      image: this.image,
      expiresAt: props.expiresAt,
    });
    this.watchdog = new Watchdog(this, 'Watchdog', {
      watchdog: this.functions.get('watchdog'),
      reap: this.functions.get('reap'),
    });
    new Monitoring(this, 'Monitoring', { ...props, deploymentName, reap: this.functions.get('reap') });
    this.#disks = new ProgramDisks(this, 'Disks', {
      lifecycle,
      teardown: this.functions.get('teardown'),
      removalPolicy: props.removalPolicy,
      volumeKey: props.volumeKey,
    });
    addBucketRemoval(bucket, lifecycle, { diskPolicy: this.#disks.policy, after: logsCreation });
    this.#checkDisks(spec);
    this.#checkUpdates(props, spec);
    this.#running = this.#run(props, spec);
    this.#addOutputs(props, spec?.name, this.#running);
  }

  /**
   * The network rules of one group, as in `cluster.connectionsOf('api').allowFrom(balancer, ec2.Port.tcp(8080))`. They add to
   * `connections`. A closed group gets its own security group by this call, so adding or removing the call replaces its machines.
   * Throws if the declared cluster has no such group.
   */
  connectionsOf(group: string): ec2.Connections {
    if (this.#cluster === undefined)
      throw new Error('The stack declares no cluster, so it has no groups. Use `connections`.');
    const { publicSpec, securityGroups } = this.#cluster;
    const names = [...contract.groupSizes(publicSpec).keys()];
    if (!names.includes(group))
      throw new Error(`There is no group ${group}. Choose from ${names.join(', ')}.`);
    if (contract.publicAccessOf(publicSpec, group) === undefined) securityGroups.add(group);
    return this.#access!.securityGroupOf(group).connections;
  }

  /**
   * The IAM role of one group's programs, as in `bucket.grantWrite(cluster.roleOf('db'))`. The first call creates the role, so adding
   * or removing that call restarts the programs. Throws if the declared cluster has no such group of programs.
   */
  roleOf(group: string): iam.Role {
    if (this.#cluster === undefined)
      throw new Error('The stack declares no cluster, so no group can have a role. Set `cluster`.');
    const names = this.#cluster.programGroups;
    if (!names.includes(group)) {
      const advice = names.length > 0 ? `Choose from ${names.join(', ')}.` : 'Add it to cluster.groups.';
      throw new Error(`There is no group of programs named ${group}. ${advice}`);
    }
    const id = `Role-${group}`;
    const known = this.node.tryFindChild(id);
    if (known !== undefined) return known as iam.Role;
    const role = new iam.Role(this, id, {
      assumedBy: this.controlPlane.role,
      description: `The programs of the group ${group}`,
    });
    role.grantAssumeRole(this.controlPlane.role);
    this.#cluster.setRole(group, role);
    // The programs must have their grants when they start, and until they have stopped.
    this.#running!.node.addDependency(role);
    return role;
  }

  #declared(
    { rollingUpdate = true, allowEmptyMembers }: ClusterProps,
    image: string,
  ): contract.DeclaredCluster {
    return {
      ...this.#cluster!.properties,
      RollingUpdate: `${rollingUpdate}`,
      ...(allowEmptyMembers && { AllowEmptyMembers: 'true' }),
      BaseRevision: this.fleet.baseRevision(image),
    };
  }

  /** The `skep` command reads these outputs by name. Only the first `Cluster` of a stack can have those names. */
  #addOutputs(
    { spotGroups = [], onDemandFallback = false, architecture, replace }: ClusterProps,
    clusterName: string | undefined,
    running: CustomResource | undefined,
  ): void {
    const { controlPlane, imageBuilder, functions, fleet, image } = this;
    const { ami } = fleet.baseRevision(image);
    const addresses = Object.entries(this.elasticIps).map(([group, own]) => `${group}=${own.join(',')}`);
    const outputs: Record<string, string> = {
      ...(clusterName && { ClusterName: clusterName }),
      ...(running && { OutdatedNodes: running.getAttString('OutdatedNodes') }),
      ...(replace && { ReplacedCluster: replace }),
      ...(addresses.length > 0 && { ElasticIps: addresses.join(' ') }),
      Deployment: this.deploymentName,
      SkepVersion: version,
      DiskPolicy: this.#disks.policy,
      ControlSettings: Lazy.string({ produce: () => controlPlane.settingsHash }),
      ControlGroup: controlPlane.group.autoScalingGroupName,
      ControlName: controlPlane.name,
      AdminTokenSecret: controlPlane.state.adminToken.secretArn,
      Table: controlPlane.state.table.tableName,
      BundlesBucket: controlPlane.state.bundles.bucketName,
      Image: image,
      ...(ami && { DeclaredAmi: ami }),
      ...(imageBuilder && {
        Repository: imageBuilder.repository.repositoryUri,
        SourceHash: imageBuilder.sourceHash,
      }),
      LogGroup: this.#logGroup.logGroupName,
      ...(controlPlane.door && { LoadBalancerDnsName: controlPlane.door.loadBalancer.loadBalancerDnsName }),
      ...(controlPlane.url === undefined ? {} : { Url: controlPlane.url }),
      ...Object.fromEntries(functions.all.map((each) => [`${each.node.id}Function`, each.functionName])),
      Architecture: outputOfArchitecture(architecture),
      NodeInstanceType: fleet.instanceType.toString(),
      Spot: spotGroups.join(',') || 'false',
      OnDemandFallback: String(onDemandFallback),
    };
    const [first] = clustersBeside(this);
    const descriptions: Record<string, string> = {
      Deployment: contract.CONSTRUCT_OUTPUT + pathInStack(this),
      ReplacedCluster: contract.replaceOutputDescription(this.deploymentName),
      DeployFunction: contract.deployOutputDescription(this.deploymentName),
    };
    for (const [key, value] of Object.entries(outputs))
      new CfnOutput(this, `${key}Output`, {
        value,
        description: descriptions[key],
        ...(first === this && { key }),
      });
  }

  /** Builds the image during deployment unless it already exists. Returns its URI with the digest. */
  #buildImage(builder: ImageBuilder): string {
    const build = this.functions.get('build');
    const lifecycle = this.functions.get('lifecycle');
    build.addEnvironment('SKEP_PROJECT', builder.project.projectName);
    build.addEnvironment('SKEP_SOURCE_HASH', builder.sourceHash);
    build.addEnvironment('SKEP_REPOSITORY', builder.repository.repositoryUri);
    builder.grantBuild(build);
    grantLogs(build, this.#logGroup, 'build/*', ['logs:GetLogEvents']);
    const image = lifecycleResource(this, 'BuiltImage', 'Custom::SkepImage', lifecycle, {
      Kind: 'image',
      SourceHash: builder.sourceHash,
      Build: build.functionName,
    });
    image.node.addDependency(invokePolicy(this, 'LifecycleBuilds', lifecycle, [build]), build, builder);
    return image.getAttString('Image');
  }

  /** A network that the placement has not described itself may not fit it. */
  #checkPlacement(placement: ClusterSpec['placement'], { network, zones }: ClusterProps): void {
    if (network === undefined && zones === undefined) return;
    const names = contract.zoneNamesOf(placement);
    if (names !== undefined) checkRegionOfZones(this, names);
    const { availabilityZones, isPendingLookup } = this.network.vpc.selectSubnets(this.network.nodeSubnets);
    const refusal = contract.zoneCountRefusal(placement, availabilityZones);
    if (refusal !== undefined && !isPendingLookup) throw new Error(refusal);
  }

  /** A node with a disk keeps its zone, so the zones decide whether a group survives the loss of one. */
  #checkDisks(spec: ClusterSpec | undefined): void {
    const { vpc, nodeSubnets } = this.network;
    const zones = new Set(
      contract.zoneNamesOf(spec?.placement) ?? vpc.selectSubnets(nodeSubnets).availabilityZones,
    ).size;
    for (const { name, count } of this.#cluster?.groupsWithDisks ?? []) {
      const inOneZone = Math.ceil(count / zones);
      if (count < 3 || inOneZone * 2 < count) continue;
      const advice =
        zones < 3
          ? " For more zones, set `zones: 3` before the first deployment, on the construct or in the spec's `placement`."
          : '';
      Annotations.of(this).addWarningV2(
        'skep:fewZones',
        `The loss of one zone takes ${inOneZone} of the ${count} nodes of ${name}. Check whether its quorum survives that.${advice}`,
      );
    }
  }

  /** Adds the resource that compares an update with the deployed settings, before the other resources change. */
  #checkUpdates(props: ClusterProps, spec: ClusterSpec | undefined): void {
    const { network, cidr = DEFAULT_CIDR, replace, options } = props;
    const { vpc, nodeSubnets, peerSubnets } = this.network;
    const subnetIds = [nodeSubnets, peerSubnets].flatMap((each) => vpc.selectSubnets(each).subnetIds);
    // AWS cannot move running nodes. Another zone would also renumber the subnets into ranges that are in use
    // (aws/aws-cdk#6683).
    const place = network
      ? { network: Fn.join(',', [vpc.vpcId, ...subnetIds]) }
      : { network: 'a new VPC', cidr, zones: Fn.join(',', vpc.availabilityZones) };
    const lifecycle = this.functions.get('lifecycle');
    const { controlPlane, functions } = this;
    // The check names the roles of groups, and those trust the control API's role. So only that role's policy can wait for the check.
    const ofControlPlane = [...controlPlane.node.children, controlPlane.role.node.findChild('DefaultPolicy')];
    const parts = [...this.node.children, ...functions.all, ...ofControlPlane];
    const exempt: Construct[] = [functions, lifecycle, controlPlane, controlPlane.role];
    const others = parts.filter((each) => !exempt.includes(each));
    const check = lifecycleResource(this, 'UpdateCheck', 'Custom::SkepUpdateCheck', lifecycle, {
      Kind: 'update-check',
      Constructs: Lazy.list({ produce: () => clustersBeside(this).map(pathInStack) }),
      Cluster: spec?.name,
      Declared: spec && this.#declared(props, this.imageBuilder?.sourceHash ?? this.image),
      Replace: replace,
      Version: version,
      DowngradeFrom: props.downgradeFrom,
      Given: options?.given,
      Unset: options?.unset,
      Fixed: { deploymentName: this.deploymentName, ...place },
      ...this.#defaults(props, spec),
    });
    lifecycle.addToRolePolicy(
      new iam.PolicyStatement({
        sid: 'FindResourcesOfEarlierFormats',
        actions: ['ec2:DescribeInstances', 'ec2:DescribeVolumes'],
        resources: ['*'],
      }),
    );
    acknowledgeWildcard(lifecycle, '*', 'EC2 cannot limit these listings to resources.');
    for (const each of others) each.node.addDependency(check);
  }

  /**
   * The costly settings that the user has left to Skep. A later version must not change them by its own
   * defaults.
   */
  #defaults({ architecture, nodeInstanceType }: ClusterProps, spec: ClusterSpec | undefined) {
    const settingOf = (key: string, Value: string) => {
      const produce = () => {
        const output = this.node.findChild(`${key}Output`) as CfnOutput;
        return clustersBeside(this)[0] === this ? key : Stack.of(this).getLogicalId(output);
      };
      return { Output: Lazy.string({ produce }), Value };
    };
    const Architecture = settingOf('Architecture', outputOfArchitecture(architecture));
    const hasOwnType = (nodeInstanceType ?? spec?.placement?.instanceTypes) !== undefined;
    const Defaults = {
      ...(architecture === undefined && { architecture: Architecture }),
      ...(!hasOwnType && {
        nodeInstanceType: settingOf('NodeInstanceType', this.fleet.instanceType.toString()),
      }),
    };
    return { Architecture, Defaults };
  }

  /**
   * Adds the resources that wait for the control API and start the declared cluster. They depend on all other
   * resources, so CloudFormation creates them last and deletes them first.
   */
  #run(props: ClusterProps, spec: ClusterSpec | undefined): CustomResource | undefined {
    const lifecycle = this.functions.get('lifecycle');
    const deploy = this.functions.get('deploy');
    const teardown = this.functions.get('teardown');
    const others = this.node.children.slice();
    // A new expiry time updates both resources, which restores an expired deployment.
    const shared = {
      ExpiresAt: props.expiresAt,
      Deploy: deploy.functionName,
      Teardown: teardown.functionName,
    };
    const serving = lifecycleResource(this, 'Serving', 'Custom::SkepControlApi', lifecycle, {
      ...shared,
      Kind: 'control-api',
      Revision: this.controlPlane.revision,
      ControlGroup: this.controlPlane.group.autoScalingGroupName,
      // A change of these also replaces the instance, so it must repeat the wait.
      TemplateVersion: this.controlPlane.launchTemplate.latestVersionNumber,
      Subnets: this.network.vpc.selectSubnets(this.network.controlSubnets).subnetIds,
    });
    // The function invokes itself to wait for a rolling update, which can take longer than one invocation.
    const policy = invokePolicy(this, 'LifecycleRuns', lifecycle, [deploy, teardown, lifecycle]);
    const declarations = this.controlPlane.state.bundles.arnForObjects(contract.declarationKey('*'));
    acknowledgeWildcard(policy, declarations, 'An update may give the cluster another name.');
    policy.addStatements(
      new iam.PolicyStatement({
        sid: 'SaveDeclarations',
        actions: ['s3:PutObject'],
        resources: [declarations],
      }),
    );
    serving.node.addDependency(...others, policy);
    // The disks go after the machines, and before the functions and the table.
    this.#disks.resource.node.addDependency(policy, this.controlPlane.state);
    // The user's own VPC is not a child of this construct, but the nodes need its routes.
    const { vpc, nodeSubnets, peerSubnets } = this.network;
    for (const subnets of [nodeSubnets, peerSubnets])
      serving.node.addDependency(vpc.selectSubnets(subnets).internetConnectivityEstablished);
    if (spec === undefined) return undefined;
    if (spec.orphanMs !== undefined) {
      Annotations.of(this).addWarningV2(
        'skep:shortOrphan',
        'With `orphan`, a long outage of the control API ends all nodes. Remove the field.',
      );
    }
    const isSlow = Object.values(spec.groups ?? {}).some(
      ({ ready }) => (ready?.withinMs ?? 0) > contract.MAX_UPDATE_WAIT_MS,
    );
    if (isSlow && props.rollingUpdate !== false) {
      Annotations.of(this).addWarningV2(
        'skep:slowStart',
        'With this `ready.within`, a node may need longer than CloudFormation waits. Set `rollingUpdate: false`, so that a deployment waits only until the programs have started.',
      );
    }
    const properties = {
      ...shared,
      Kind: 'cluster',
      Deployment: this.deploymentName,
      DiskPolicy: this.#disks.policy,
      Bucket: this.controlPlane.state.bundles.bucketName,
      ...this.#declared(props, this.image),
    };
    // Another name gives another resource. CloudFormation then deletes the old one, but only after a successful update.
    const running = lifecycleResource(
      this,
      `Running-${spec.name}`,
      'Custom::SkepCluster',
      lifecycle,
      properties,
      Duration.hours(1),
    );
    running.node.addDependency(serving);
    return running;
  }
}

/** All `Cluster` constructs of this one's stack, including itself. */
function clustersBeside(cluster: Cluster): Cluster[] {
  const stack = Stack.of(cluster);
  return stack.node
    .findAll()
    .filter((each): each is Cluster => each instanceof Cluster && Stack.of(each) === stack);
}

const outputOfArchitecture = (architecture = DEFAULT_ARCHITECTURE) =>
  architecture === 'arm64' ? 'arm64' : 'amd64';

const pathInStack = (cluster: Cluster) => cluster.node.path.slice(Stack.of(cluster).node.path.length + 1);

/** A teardown finds its instances by the deployment's name. */
function checkUniqueName(cluster: Cluster, name: string): void {
  const other = clustersBeside(cluster).find(
    (each) => each !== cluster && each.deploymentName.toLowerCase() === name.toLowerCase(),
  );
  if (other === undefined) return;
  throw new Error(
    `${pathInStack(other)} already has the deployment name ${name}, so deleting one construct would end the nodes of both. Give the new construct its own deploymentName.`,
  );
}

/** Returns the repository of an image in ECR. Throws if the image has no digest. */
function repositoryOf(scope: Construct, image: string): ecr.IRepository | undefined {
  if (!/^[a-z0-9.:-]+\/[a-z0-9._/-]+@sha256:[0-9a-f]{64}$/.test(image)) {
    throw new Error(
      `The image ${image} has no registry or no digest. Use the form registry/repository@sha256:….`,
    );
  }
  return importRepository(scope, 'Prebuilt', image);
}

/** In lower case, a deployment's name is also the default name of its cluster and part of a DNS name. */
export const DeploymentName = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,37}[a-z0-9]$/i,
    'must be 2 to 39 letters, digits and dashes, start with a letter and not end with a dash',
  );

/** The control API would reject a bad name only when CloudFormation creates the last resource. */
function checkNames(deployment: string, cluster: string | undefined): void {
  const [ofDeployment] = DeploymentName.safeParse(deployment).error?.issues ?? [];
  if (ofDeployment)
    throw new Error(`The name ${deployment} ${ofDeployment.message}. Set deploymentName to such a name.`);
  const [ofCluster] = contract.ClusterName.optional().safeParse(cluster).error?.issues ?? [];
  if (ofCluster) throw new Error(`The cluster name ${cluster} is not valid: ${ofCluster.message}.`);
}

function checkExpiry(expiresAt: string): void {
  if (
    !/^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/.test(expiresAt) ||
    Number.isNaN(Date.parse(expiresAt))
  ) {
    throw new Error(`expiresAt is not a valid time: ${expiresAt}. Use the format 2027-01-31T18:00:00Z.`);
  }
}

function checkCluster(props: ClusterProps, spec: ClusterSpec | undefined): void {
  const { node } = process.versions;
  if (Number.parseInt(node, 10) < 22)
    throw new Error(
      `@skep/infra needs Node 22 or newer, but this is Node ${node}. Run the CDK with a newer one.`,
    );
  if (props.image !== undefined && (props.baseImage || props.localBuild))
    throw new Error(
      `A prebuilt image is not built again. Remove ${props.localBuild ? 'localBuild' : 'baseImage'}.`,
    );
  if (spec !== undefined && props.replace === spec.name)
    throw new Error(
      `Cluster ${spec.name} cannot replace itself. Give the new cluster another name, or remove replace.`,
    );
  const ignored = (['rollingUpdate', 'allowEmptyMembers'] as const).find((key) => props[key] !== undefined);
  if (spec === undefined && ignored)
    throw new Error(`${ignored} has no effect with cluster=false. Remove it.`);
}
