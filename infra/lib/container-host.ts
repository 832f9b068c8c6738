/**
 * The AMI, instance type and root volume of instances that run Skep's container. The default AMI already
 * contains Docker and the Session Manager agent, which keeps the boot short.
 */

import * as ec2 from 'aws-cdk-lib/aws-ec2';
import type * as kms from 'aws-cdk-lib/aws-kms';
import { Token } from 'aws-cdk-lib/core';

/** The processor of the instances. Skep builds its image for it. */
export type Architecture = 'arm64' | 'x86_64';

/** The kind of instance that runs Skep's container. */
export interface ContainerHostProps {
  /** @default x86_64 */
  readonly architecture?: Architecture;
  /**
   * Must match `architecture`. For nodes, the cluster's placement can override it.
   * @default t3.small, or t4g.small for arm64
   */
  readonly instanceType?: ec2.InstanceType;
  /**
   * Must match `architecture`, run systemd, cloud-init and Docker, and have `/dev/xvda` as its root device.
   * @default - ECS-optimised Amazon Linux 2023
   */
  readonly machineImage?: ec2.IMachineImage;
}

export const DEFAULT_ARCHITECTURE: Architecture = 'x86_64';

export const DEFAULT_VOLUME_GIB = 30;
export const defaultInstanceTypes: Record<Architecture, string> = { arm64: 't4g.small', x86_64: 't3.small' };
const amiParameters: Record<Architecture, string> = {
  arm64: '/aws/service/ecs/optimized-ami/amazon-linux-2023/arm64/recommended/image_id',
  x86_64: '/aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id',
};
/** Root device name on Amazon Linux. */
const ROOT_DEVICE = '/dev/xvda';

/**
 * The default AMI, which EC2 looks up at launch. CloudFormation would look it up at each deployment, and
 * replace the control API whenever AWS has released a new AMI.
 */
export function imageAtLaunch(architecture = DEFAULT_ARCHITECTURE): ec2.IMachineImage {
  return ec2.MachineImage.resolveSsmParameterAtLaunch(amiParameters[architecture]);
}

/** Returns launch template properties. Throws if the instance type does not fit the architecture. */
export function containerHost({
  architecture = DEFAULT_ARCHITECTURE,
  instanceType = new ec2.InstanceType(defaultInstanceTypes[architecture]),
  machineImage = ec2.MachineImage.fromSsmParameter(amiParameters[architecture]),
}: ContainerHostProps): Required<Pick<ec2.LaunchTemplateProps, 'machineImage' | 'instanceType'>> {
  checkInstanceType(instanceType, architecture);
  return { machineImage, instanceType };
}

/** Throws if the instance type is malformed or has a different architecture. */
export function checkInstanceType(instanceType: ec2.InstanceType, architecture: Architecture): void {
  // A value such as a stack parameter is not known until deployment.
  if (Token.isUnresolved(instanceType.toString())) return;
  let found: ec2.InstanceArchitecture;
  try {
    found = instanceType.architecture;
  } catch {
    throw new Error(
      `${instanceType} is not an instance type. Use a name such as ${defaultInstanceTypes[architecture]}.`,
    );
  }
  if (found !== (architecture as string)) {
    throw new Error(
      `${instanceType} is ${found}, but the image is built for ${architecture}. Choose another type, or set architecture=${found}.`,
    );
  }
}

/** The EBS volumes of the nodes, which have the type gp3. */
export interface VolumeProps {
  /**
   * Size of each node's root volume, from 30 GiB. A program keeps its data on a second volume, whose size is its group's `disk`.
   * @default 30
   */
  readonly volumeGiB?: number | undefined;
  /**
   * Throughput of each volume of a node in MiB/s, from 125 to 1,000. The instance type may limit it further.
   * @default 125
   */
  readonly volumeThroughput?: number | undefined;
  /**
   * The KMS key that encrypts all disks, also that of the control API. After a change, existing disks keep their old key.
   * @default - the AWS managed key `aws/ebs`, even if the account has another default key
   */
  readonly volumeKey?: kms.IKey | undefined;
}

export function rootVolume({
  volumeGiB = DEFAULT_VOLUME_GIB,
  volumeThroughput,
  volumeKey,
}: VolumeProps): ec2.BlockDevice {
  return {
    deviceName: ROOT_DEVICE,
    volume: ec2.BlockDeviceVolume.ebs(volumeGiB, {
      volumeType: ec2.EbsDeviceVolumeType.GP3,
      // A gp3 volume includes 3,000 IOPS, and needs 4 IOPS for each MiB/s.
      ...(volumeThroughput && { throughput: volumeThroughput, iops: Math.max(3_000, 4 * volumeThroughput) }),
      encrypted: true,
      kmsKey: volumeKey,
      deleteOnTermination: true,
    }),
  };
}
