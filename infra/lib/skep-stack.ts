/** The app's stack: one `Cluster`, and the outputs that the `skep` command needs to find its resources. */
import { Annotations, CfnOutput, Stack, type StackProps } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { Cluster, type ClusterProps } from './cluster.ts';
import { Network, type NetworkAttributes } from './network.ts';

export interface SkepStackProps extends StackProps, Omit<ClusterProps, 'network'> {
  /**
   * An existing VPC to deploy into.
   * @default - a new VPC
   */
  readonly networkAttributes?: NetworkAttributes;
}

export class SkepStack extends Stack {
  readonly cluster: Cluster;

  constructor(scope: Construct, id: string, props: SkepStackProps = {}) {
    super(scope, id, props);
    const { networkAttributes } = props;
    this.cluster = new Cluster(this, 'Cluster', {
      ...props,
      ...(networkAttributes === undefined
        ? {}
        : { network: Network.fromAttributes(this, 'Network', networkAttributes) }),
    });
    const { controlPlane, imageBuilder, functions, image, logGroup } = this.cluster;
    const bootstrap = props.cluster === false ? undefined : props.cluster?.bootstrap;
    if (bootstrap !== undefined && bootstrap % 2 === 0) {
      Annotations.of(this).addWarningV2(
        'skep:evenBootstrap',
        `${bootstrap} bootstrap nodes tolerate no more failures than ${bootstrap - 1}. Use an odd number.`,
      );
    }
    if (props.expiresAt === undefined) {
      Annotations.of(this).addWarningV2(
        'skep:noExpiry',
        'This deployment never expires. Set an expiry time, for example with -c expiresAt=2027-01-31T18:00:00Z.',
      );
    }
    const outputs: Record<string, string> = {
      ControlGroup: controlPlane.group.autoScalingGroupName,
      ControlName: controlPlane.name,
      AdminTokenSecret: controlPlane.state.adminToken.secretArn,
      Table: controlPlane.state.table.tableName,
      BundlesBucket: controlPlane.state.bundles.bucketName,
      Image: image,
      ...(imageBuilder && {
        Repository: imageBuilder.repository.repositoryUri,
        SourceHash: imageBuilder.sourceHash,
      }),
      LogGroup: logGroup.logGroupName,
      ...(controlPlane.door && { LoadBalancerDnsName: controlPlane.door.loadBalancer.loadBalancerDnsName }),
      ...(controlPlane.url === undefined ? {} : { Url: controlPlane.url }),
    };
    for (const [name, value] of Object.entries(outputs)) new CfnOutput(this, name, { value });
    for (const each of functions.all) {
      new CfnOutput(this, `${each.node.id}Function`, { value: each.functionName });
    }
  }
}
