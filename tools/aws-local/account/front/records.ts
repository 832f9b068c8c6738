/** Reads launch templates, subnets, security groups and AMIs from MiniStack. */
import {
  DescribeImagesCommand,
  DescribeLaunchTemplateVersionsCommand,
  DescribeSecurityGroupsCommand,
  DescribeSubnetsCommand,
  type EC2Client,
  type ResponseLaunchTemplateData,
  type SecurityGroup,
} from '@aws-sdk/client-ec2';
import { Ec2Error } from './query-protocol.ts';
import type { RunInstances } from './requests.ts';

export interface Subnet {
  readonly subnetId: string;
  readonly vpcId: string;
  readonly zone: string;
  readonly cidr: string;
}

export interface Records {
  /** Throws `InvalidLaunchTemplateId.NotFound`. */
  template(reference: NonNullable<RunInstances['LaunchTemplate']>): Promise<ResponseLaunchTemplateData>;
  /** Throws `InvalidSubnetID.NotFound`. */
  subnet(subnetId: string): Promise<Subnet>;
  /**
   * Returns an AMI's container image. It is stored in the description, because MiniStack does not return an
   * AMI's location. Throws `InvalidAMIID.NotFound`.
   */
  containerImage(imageId: string): Promise<string>;
  securityGroups(): Promise<readonly SecurityGroup[]>;
}

export class MiniStackRecords implements Records {
  readonly #ec2: EC2Client;

  constructor({ ec2 }: { ec2: EC2Client }) {
    this.#ec2 = ec2;
  }

  async template({ LaunchTemplateId, LaunchTemplateName, Version }: Parameters<Records['template']>[0]) {
    const { LaunchTemplateVersions = [] } = await this.#ec2.send(
      new DescribeLaunchTemplateVersionsCommand({
        LaunchTemplateId,
        LaunchTemplateName,
        Versions: [Version],
      }),
    );
    const data = LaunchTemplateVersions[0]?.LaunchTemplateData;
    if (data !== undefined) return data;
    const name = LaunchTemplateId ?? LaunchTemplateName;
    throw new Ec2Error(
      'InvalidLaunchTemplateId.NotFound',
      `The launch template ${name} has no version ${Version}`,
    );
  }

  async subnet(subnetId: string): Promise<Subnet> {
    const { Subnets = [] } = await this.#ec2.send(new DescribeSubnetsCommand({}));
    const found = Subnets.find((subnet) => subnet.SubnetId === subnetId);
    if (found === undefined) {
      throw new Ec2Error('InvalidSubnetID.NotFound', `The subnet ID '${subnetId}' does not exist`);
    }
    return { subnetId, vpcId: found.VpcId!, zone: found.AvailabilityZone!, cidr: found.CidrBlock! };
  }

  async securityGroups(): Promise<SecurityGroup[]> {
    return (await this.#ec2.send(new DescribeSecurityGroupsCommand({}))).SecurityGroups ?? [];
  }

  async containerImage(imageId: string): Promise<string> {
    const { Images = [] } = await this.#ec2.send(new DescribeImagesCommand({ Owners: ['self'] }));
    const found = Images.find((image) => image.ImageId === imageId)?.Description;
    if (found !== undefined) return found;
    throw new Ec2Error('InvalidAMIID.NotFound', `The image id '[${imageId}]' does not exist`);
  }
}
