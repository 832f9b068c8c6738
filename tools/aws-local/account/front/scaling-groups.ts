/**
 * Keeps Auto Scaling groups at their desired capacity. MiniStack stores groups but launches no instances.
 * https://docs.aws.amazon.com/autoscaling/ec2/userguide/auto-scaling-groups.html
 *
 * A group also replaces its instances when its launch template version changes, as CloudFormation's rolling update
 * does with no minimum in service. Unlike on AWS, the stack's update does not wait for that.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-attribute-updatepolicy.html
 */
import {
  type AutoScalingClient,
  type AutoScalingGroup,
  DescribeAutoScalingGroupsCommand,
} from '@aws-sdk/client-auto-scaling';
import type { Instance, Instances } from './instances.ts';
import type { Records } from './records.ts';
import { RunInstances } from './requests.ts';

/** https://docs.aws.amazon.com/autoscaling/ec2/userguide/ec2-auto-scaling-tagging.html */
export const GROUP_TAG = 'aws:autoscaling:groupName';

const instancesOfGroup =
  /(<AutoScalingGroupName>([^<]+)<\/AutoScalingGroupName>.*?)<Instances(?:\/>|>.*?<\/Instances>)/gs;

export class ScalingGroups {
  readonly #autoScaling: AutoScalingClient;
  readonly #instances: Instances;
  readonly #records: Records;
  /** The launch template and version of each instance, by instance id. */
  readonly #templates = new Map<string, string>();

  constructor(components: { autoScaling: AutoScalingClient; instances: Instances; records: Records }) {
    this.#autoScaling = components.autoScaling;
    this.#instances = components.instances;
    this.#records = components.records;
  }

  /** Launches missing instances. Terminates surplus and outdated ones, and those of deleted groups or failed zones. */
  async reconcile(): Promise<void> {
    const { AutoScalingGroups = [] } = await this.#autoScaling.send(new DescribeAutoScalingGroupsCommand({}));
    for (const group of AutoScalingGroups) await this.#reconcileGroup(group);
    const names = new Set(AutoScalingGroups.map(({ AutoScalingGroupName }) => AutoScalingGroupName));
    const unwanted = this.#living().filter((each) => {
      const name = groupOf(each);
      return name !== undefined && (!names.has(name) || this.#instances.hasFailed(each.subnet.zone));
    });
    this.#instances.terminate(unwanted.map(({ instanceId }) => instanceId));
  }

  /** Adds each group's instances to MiniStack's DescribeAutoScalingGroups response. */
  corrected(xml: string): string {
    return xml.replace(instancesOfGroup, (_, before: string, name: string) => {
      const members = this.#living().filter((each) => groupOf(each) === name);
      return `${before}<Instances>${members.map(memberXml).join('')}</Instances>`;
    });
  }

  async #reconcileGroup(group: AutoScalingGroup): Promise<void> {
    const outdated = this.#instances
      .all()
      .filter((each) => groupOf(each) === group.AutoScalingGroupName && each.state !== 'terminated')
      .filter(({ instanceId }) => this.#templates.get(instanceId) !== templateOf(group));
    if (outdated.length > 0) {
      // A later call launches the new instances, when the old ones are gone.
      this.#instances.terminate(outdated.map(({ instanceId }) => instanceId));
      return;
    }
    const living = this.#living().filter((each) => groupOf(each) === group.AutoScalingGroupName);
    const desired = group.DesiredCapacity ?? 0;
    this.#instances.terminate(living.slice(desired).map(({ instanceId }) => instanceId));
    for (let count = living.length; count < desired; count++) await this.#launch(group, count);
  }

  async #launch(group: AutoScalingGroup, count: number): Promise<void> {
    const subnetIds = (group.VPCZoneIdentifier ?? '').split(',');
    const allSubnets = await Promise.all(subnetIds.map((id) => this.#records.subnet(id)));
    const subnets = allSubnets.filter(({ zone }) => this.#instances.hasCapacity(zone));
    if (subnets.length === 0) return;
    const { LaunchTemplateId, Version } = group.LaunchTemplate ?? {};
    const request = RunInstances.parse({
      MinCount: '1',
      MaxCount: '1',
      LaunchTemplate: { LaunchTemplateId, Version },
      SubnetId: subnets[count % subnets.length]!.subnetId,
    });
    const propagated = (group.Tags ?? []).flatMap(({ Key = '', Value = '', PropagateAtLaunch }) =>
      PropagateAtLaunch === true ? [{ Key, Value }] : [],
    );
    const { instanceId } = await this.#instances.run(request, [
      ...propagated,
      { Key: GROUP_TAG, Value: group.AutoScalingGroupName ?? '' },
    ]);
    this.#templates.set(instanceId, templateOf(group));
  }

  #living(): readonly Instance[] {
    return this.#instances.all().filter(({ state }) => state === 'pending' || state === 'running');
  }
}

function templateOf({ LaunchTemplate }: AutoScalingGroup): string {
  return `${LaunchTemplate?.LaunchTemplateId}:${LaunchTemplate?.Version}`;
}

function groupOf({ launch }: Instance): string | undefined {
  return launch.instanceTags.find(({ Key }) => Key === GROUP_TAG)?.Value;
}

/** https://docs.aws.amazon.com/autoscaling/ec2/APIReference/API_Instance.html */
function memberXml({ instanceId, subnet, state }: Instance): string {
  const lifecycle = state === 'running' ? 'InService' : 'Pending';
  return `<member><InstanceId>${instanceId}</InstanceId><AvailabilityZone>${subnet.zone}</AvailabilityZone><LifecycleState>${lifecycle}</LifecycleState><HealthStatus>Healthy</HealthStatus><ProtectedFromScaleIn>false</ProtectedFromScaleIn></member>`;
}
