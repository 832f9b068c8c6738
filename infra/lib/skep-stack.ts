import { ClusterSpec, resolveGroups } from '@skep/contract';
import { monthlyPrice } from '@skep/contract/aws/prices';
import * as kms from 'aws-cdk-lib/aws-kms';
import { Annotations, Stack, type StackProps } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';
import { Cluster, type ClusterProps } from './cluster.ts';
import { DEFAULT_ARCHITECTURE, DEFAULT_VOLUME_GIB, defaultInstanceTypes } from './container-host.ts';
import { Network, type NetworkAttributes } from './network.ts';

/** Properties of a `SkepStack`. */
export interface SkepStackProps extends StackProps, Omit<ClusterProps, 'network'> {
  /**
   * An existing VPC to deploy into.
   * @default - a new VPC
   */
  readonly networkAttributes?: NetworkAttributes;
  /** An existing key for `volumeKey`. */
  readonly volumeKeyArn?: string;
}

/** The app's stack: one `Cluster`, and warnings about risky settings. */
export class SkepStack extends Stack {
  readonly cluster: Cluster;

  constructor(scope: Construct, id: string, props: SkepStackProps = {}) {
    super(scope, id, props);
    const { networkAttributes, volumeKeyArn } = props;
    this.cluster = new Cluster(this, 'Cluster', {
      ...props,
      ...(volumeKeyArn && { volumeKey: kms.Key.fromKeyArn(this, 'VolumeKey', volumeKeyArn) }),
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
        `This deployment never expires. ${this.#describeCost(props)} To end it, run \`npx cdk destroy -c stack=${this.stackName}\`. ` +
          'Or set a time a few hours ahead with -c expiresAt=YYYY-MM-DDThh:mm:ssZ.',
      );
    }
  }

  #describeCost({ cluster = {}, architecture = DEFAULT_ARCHITECTURE, ...props }: SkepStackProps): string {
    const spec = cluster ? ClusterSpec.safeParse({ ...cluster, name: 'any' }).data : undefined;
    const nodes = [...(spec ? resolveGroups(spec).values() : [])].flatMap(({ count: length, template }) =>
      Array.from({ length }, () => ({
        type: template.machine.instanceTypes?.[0] ?? this.cluster.fleet.instanceType.toString(),
        volumeGiB: props.volumeGiB ?? DEFAULT_VOLUME_GIB,
      })),
    );
    const count = nodes.length;
    const controlType = props.controlInstanceType?.toString() ?? defaultInstanceTypes[architecture];
    const price = monthlyPrice([{ type: controlType, volumeGiB: DEFAULT_VOLUME_GIB }, ...nodes]);
    const subject = count === 0 ? 'Its instance costs' : `Its ${count + 1} instances cost`;
    return price === undefined
      ? `${subject} money every hour.`
      : `${subject} about $${Math.round(price)} a month, at the on-demand prices of us-east-1.`;
  }
}
