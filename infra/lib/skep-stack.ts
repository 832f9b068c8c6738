import { Annotations, Stack, type StackProps } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { Cluster, type ClusterProps } from './cluster.ts';
import { Network, type NetworkAttributes } from './network.ts';

/** Properties of a `SkepStack`. */
export interface SkepStackProps extends StackProps, Omit<ClusterProps, 'network'> {
  /**
   * An existing VPC to deploy into.
   * @default - a new VPC
   */
  readonly networkAttributes?: NetworkAttributes;
}

/** The app's stack: one `Cluster`, and warnings about risky settings. */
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
    const bootstrap = props.cluster === false ? undefined : props.cluster?.bootstrap;
    if (bootstrap && bootstrap % 2 === 0) {
      Annotations.of(this).addWarningV2(
        'skep:evenBootstrap',
        `${bootstrap} bootstrap nodes tolerate no more failures than ${bootstrap - 1}. Use an odd number.`,
      );
    }
    if (props.expiresAt === undefined) {
      Annotations.of(this).addWarningV2(
        'skep:noExpiry',
        'This deployment never expires. Set a time a few hours ahead with -c expiresAt=YYYY-MM-DDThh:mm:ssZ.',
      );
    }
  }
}
