import { hash } from 'node:crypto';
import * as autoscaling from 'aws-cdk-lib/aws-autoscaling';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type * as ecr from 'aws-cdk-lib/aws-ecr';
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import * as route53 from 'aws-cdk-lib/aws-route53';
import { type CustomResource, Duration, Stack, Validations } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import {
  type ContainerHostProps,
  containerHost,
  imageAtLaunch,
  rootVolume,
  type VolumeProps,
} from './container-host.ts';
import { renderControlApiUserData } from './control-api-boot.ts';
import { ControlLoadBalancer, type DomainProps } from './control-load-balancer.ts';
import { ControlState } from './control-state.ts';
import { grantLogs } from './deployment-logs.ts';
import { instanceRole } from './instance-role.ts';
import { grantInvoke, lifecycleResource } from './invocation.ts';
import { MachineEvents } from './machine-events.ts';
import { type INetwork, selectNodeSubnets } from './network.ts';
import { admitService, awsManagedKey } from './volume-key.ts';

/** Properties of a `ControlPlane`. */
export interface ControlPlaneProps extends ContainerHostProps, Pick<VolumeProps, 'volumeKey'> {
  readonly network: INetwork;
  /** The image to run, as `registry/repository@sha256:…`, and the repository that holds it, unless it is public. */
  readonly image: string;
  readonly repository?: ecr.IRepository | undefined;
  /** Receives the log of the control API. */
  readonly logGroup?: logs.ILogGroup;
  /** The functions that launch and terminate machines. */
  readonly deploy: lambda.IFunction;
  readonly teardown: lambda.IFunction;
  /**
   * The function that builds the images of groups.
   * @default - the control API refuses builds
   */
  readonly build?: lambda.IFunction | undefined;
  /**
   * Custom resource handler. It deletes the control API's DNS record, which would block deleting the zone.
   */
  readonly lifecycle: lambda.IFunction;
  /** The nodes' security group, which may connect to the control API. */
  readonly nodeSecurityGroup: ec2.ISecurityGroup;
  /**
   * Value of the `skep:deployment` tag.
   * @default - the stack name
   */
  readonly deploymentName?: string;
  /**
   * Puts a public load balancer in front of the control API.
   * @default - none; users connect through a Session Manager tunnel
   */
  readonly domain?: DomainProps;
  /**
   * Expiry time of the deployment, in ISO 8601.
   * @default - never expires
   */
  readonly expiresAt?: string;
}

/** TLS port for nodes and the load balancer. */
const PORT = 7700;
/** Loopback port for Session Manager tunnels. */
const LOCAL_PORT = 7701;
const LOG_STREAM = 'control-api';

/**
 * Runs the control API on one instance in an Auto Scaling group, with a private DNS name, storage and an
 * event queue. The control API has no EC2 permissions: it invokes the `deploy` and `teardown` functions
 * instead.
 *
 * @example
 * // Let a role of your own read the token that gives full access to the control API.
 * const { controlPlane } = new Cluster(stack, 'Bees');
 * controlPlane.state.adminToken.grantRead(role);
 */
export class ControlPlane extends Construct {
  readonly state: ControlState;
  readonly events: MachineEvents;
  readonly group: autoscaling.AutoScalingGroup;
  readonly launchTemplate: ec2.LaunchTemplate;
  /** The instance role. */
  readonly role: iam.Role;
  readonly securityGroup: ec2.SecurityGroup;
  readonly hostedZone: route53.PrivateHostedZone;
  /** The private DNS name that nodes connect to. */
  readonly name: string;
  /** The public URL. Undefined without a load balancer. */
  readonly url: string | undefined;
  readonly door: ControlLoadBalancer | undefined;
  /** The settings whose change replaces the instance. The control API reports them, which tells it from the old one. */
  readonly revision: string;
  /** Environment variables that the control API and the watchdog Lambda share. */
  readonly environment: Readonly<Record<string, string>>;

  constructor(scope: Construct, id: string, props: ControlPlaneProps) {
    super(scope, id);
    const stack = Stack.of(this);
    const { network, deploy, teardown, build, logGroup, deploymentName = stack.stackName } = props;
    const zoneName = `${deploymentName.toLowerCase()}.internal`;
    this.name = `control.${zoneName}`;
    this.state = new ControlState(this, 'State');
    this.events = new MachineEvents(this, 'Events');
    this.hostedZone = new route53.PrivateHostedZone(this, 'Zone', { zoneName, vpc: network.vpc });

    this.securityGroup = new ec2.SecurityGroup(this, 'SecurityGroup', {
      vpc: network.vpc,
      description: 'The control API of a Skep cluster: its machines reach it',
    });
    this.securityGroup.addIngressRule(props.nodeSecurityGroup, ec2.Port.tcp(PORT), 'machines, with TLS');

    this.environment = {
      SKEP_RUNNER: 'aws',
      SKEP_STORE: 'dynamodb',
      SKEP_CLUSTER: deploymentName,
      SKEP_TABLE: this.state.table.tableName,
      SKEP_IDENTITY_SECRET: this.state.identity.secretArn,
      SKEP_ADMIN_SECRET: this.state.adminToken.secretArn,
      SKEP_DEPLOY_FUNCTION: deploy.functionName,
      SKEP_TEARDOWN_FUNCTION: teardown.functionName,
      SKEP_EVENTS_QUEUE: this.events.queue.queueUrl,
      SKEP_SUBNETS: stack.toJsonString(selectNodeSubnets(network)),
      SKEP_PEER_SUBNETS: stack.toJsonString(selectNodeSubnets(network, 'peerSubnets')),
      SKEP_PUBLIC_URL: `https://${this.name}:${PORT}`,
    };

    this.role = instanceRole(
      this,
      'Role',
      'Lets the control API store its state and invoke the deploy and teardown functions',
    );
    props.repository?.grantPull(this.role);
    if (logGroup !== undefined) grantLogs(this.role, logGroup, LOG_STREAM);
    this.state.grantUse(this.role);
    this.events.grantConsume(this.role);
    grantInvoke(this.role, [deploy, teardown, ...(build ? [build] : [])]);
    this.role.addToPrincipalPolicy(this.#recordChangeStatement('UPSERT'));

    const host = containerHost({
      ...props,
      machineImage: props.machineImage ?? imageAtLaunch(props.architecture),
    });
    const access = props.domain === undefined ? 'private' : 'public';
    this.revision = [props.image, host.instanceType, host.machineImage.getImage(this).imageId, access].join(
      ',',
    );
    if (props.volumeKey) admitService(this, props.volumeKey, 'autoscaling');
    this.launchTemplate = new ec2.LaunchTemplate(this, 'Template', {
      ...host,
      role: this.role,
      securityGroup: this.securityGroup,
      ...(network.vpc.selectSubnets(network.controlSubnets).hasPublic && { associatePublicIpAddress: true }),
      blockDevices: [rootVolume({ volumeKey: props.volumeKey ?? awsManagedKey(this) })],
      requireImdsv2: true,
      httpTokens: ec2.LaunchTemplateHttpTokens.REQUIRED,
      // The container uses host networking, so it reaches the instance metadata service in one hop.
      httpPutResponseHopLimit: 1,
      instanceInitiatedShutdownBehavior: ec2.InstanceInitiatedShutdownBehavior.TERMINATE,
      userData: ec2.UserData.custom(
        renderControlApiUserData({
          image: props.image,
          log: logGroup && { region: stack.region, group: logGroup.logGroupName, stream: LOG_STREAM },
          environment: {
            ...this.environment,
            SKEP_LISTEN: `0.0.0.0:${PORT}`,
            SKEP_LOCAL_LISTEN: `127.0.0.1:${LOCAL_PORT}`,
            // Users who connect through the load balancer need the web pages.
            ...(props.domain === undefined ? {} : { SKEP_PAGES_OVER_TLS: '1' }),
            ...(build && { SKEP_BUILD_FUNCTION: build.functionName }),
            SKEP_HOSTED_ZONE: this.hostedZone.hostedZoneId,
            SKEP_STATE_DIRECTORY: '/data',
            SKEP_RESULTS_BUCKET: this.state.bundles.bucketName,
            SKEP_REVISION: this.revision,
            SKEP_STACK: stack.stackName,
            SKEP_NAME: this.name,
            AWS_REGION: stack.region,
          },
        }),
      ),
    });
    this.group = new autoscaling.AutoScalingGroup(this, 'Group', {
      vpc: network.vpc,
      vpcSubnets: network.controlSubnets,
      launchTemplate: this.launchTemplate,
      minCapacity: 1,
      maxCapacity: 1,
      // Stop the old instance first, because the new instance takes over its DNS name and state.
      updatePolicy: autoscaling.UpdatePolicy.rollingUpdate({ maxBatchSize: 1, minInstancesInService: 0 }),
      // `reap` scales the group to zero on expiry. The next deployment must scale it up again.
      ignoreUnmodifiedSizeProperties: false,
      ...(props.domain === undefined
        ? {}
        : {
            healthChecks: autoscaling.HealthChecks.withAdditionalChecks({
              additionalTypes: [autoscaling.AdditionalHealthCheckType.ELB],
              gracePeriod: Duration.minutes(5),
            }),
          }),
    });
    // The instance needs its internet route both to start and to shut down cleanly.
    const { internetConnectivityEstablished } = network.vpc.selectSubnets(network.controlSubnets);
    this.group.node.addDependency(internetConnectivityEstablished);
    // Empty the bucket only after the instance is gone, because the instance writes to it.
    this.group.node.addDependency(this.state.bundles);
    // Delete the DNS record after the instance, which could otherwise create it again.
    this.group.node.addDependency(this.#privateName(props.lifecycle));
    Validations.of(this.group).acknowledge({
      id: 'AwsSolutions-AS3',
      reason: 'Scaling notifications are not needed: the watchdog monitors the control API’s heartbeat.',
    });
    this.url = props.domain === undefined ? undefined : `https://${props.domain.name}`;
    const { domain, expiresAt, lifecycle } = props;
    this.door =
      domain &&
      new ControlLoadBalancer(this, 'Door', {
        ...domain,
        network,
        group: this.group,
        port: PORT,
        expiresAt,
        lifecycle,
      });
  }

  /** A hash of the instance's settings in the template. `skep aws deploy` uses it to predict a restart. */
  get settingsHash(): string {
    const { instanceType, imageId, userData } = this.launchTemplate;
    const settings = Stack.of(this).resolve([String(instanceType), imageId, userData?.render()]);
    return hash('sha256', JSON.stringify(settings));
  }

  /** The control API creates its DNS record itself. This resource only deletes it. */
  #privateName(lifecycle: lambda.IFunction): CustomResource {
    const record = lifecycleResource(this, 'Name', 'Custom::SkepName', lifecycle, {
      Kind: 'name',
      HostedZone: this.hostedZone.hostedZoneId,
      Name: this.name,
    });
    const removal = new iam.Policy(this, 'NameRemoval', {
      roles: [lifecycle.role!],
      statements: [
        new iam.PolicyStatement({
          actions: ['route53:ListResourceRecordSets'],
          resources: [this.hostedZone.hostedZoneArn],
        }),
        this.#recordChangeStatement('DELETE'),
      ],
    });
    record.node.addDependency(removal);
    return record;
  }

  /** Allows changes to the control API's A record only. */
  #recordChangeStatement(...actions: ('UPSERT' | 'DELETE')[]): iam.PolicyStatement {
    return new iam.PolicyStatement({
      sid: 'ChangeThisName',
      actions: ['route53:ChangeResourceRecordSets'],
      resources: [this.hostedZone.hostedZoneArn],
      conditions: {
        'ForAllValues:StringEquals': {
          'route53:ChangeResourceRecordSetsNormalizedRecordNames': [this.name],
          'route53:ChangeResourceRecordSetsRecordTypes': ['A'],
          'route53:ChangeResourceRecordSetsActions': actions,
        },
      },
    });
  }
}
