/**
 * Removes resources that have expired or whose stack was deleted. It finds them by tag, so it works without
 * the table, the control API and the other functions. It deletes only the disks of rehearsals, because a later stack may
 * want one that an earlier stack has kept.
 */
import {
  type AutoScalingClient,
  paginateDescribeAutoScalingGroups,
  UpdateAutoScalingGroupCommand,
} from '@aws-sdk/client-auto-scaling';
import { type CloudFormationClient, DescribeStacksCommand } from '@aws-sdk/client-cloudformation';
import {
  DeleteNetworkInterfaceCommand,
  type EC2Client,
  paginateDescribeInstances,
  paginateDescribeNetworkInterfaces,
  paginateDescribeVolumes,
  TerminateInstancesCommand,
} from '@aws-sdk/client-ec2';
import {
  DeleteLoadBalancerCommand,
  DescribeTagsCommand,
  type ElasticLoadBalancingV2Client,
  paginateDescribeLoadBalancers,
  type TagDescription,
} from '@aws-sdk/client-elastic-load-balancing-v2';
import { deleteDisks, type ReapAnswer, tagKeys } from '@skep/contract';
import { diskOf, EbsDisks } from '@skep/control-api/disks/aws';
import type { Clock } from '@skep/host';
import type * as z from 'zod';
import { decideReap, type Found, type OwnDeployment, stacksToCheck } from './decision.ts';

export type { OwnDeployment };

export interface ReapComponents {
  readonly clock: Clock;
  readonly ec2: EC2Client;
  readonly autoScaling: AutoScalingClient;
  readonly balancing: ElasticLoadBalancingV2Client;
  readonly cloudFormation: CloudFormationClient;
}

export interface ReapOptions {
  /** If absent, reaps all of the account's deployments in this region. */
  readonly own?: OwnDeployment;
}

interface Tagged {
  readonly Key?: string | undefined;
  readonly Value?: string | undefined;
}

/** Max load balancers per DescribeTags call. */
const TAGS_BATCH_SIZE = 20;
/** States in which an instance still needs to be terminated. */
const living = ['pending', 'running', 'stopping', 'stopped'];

export async function reap(
  components: ReapComponents,
  { own }: ReapOptions,
): Promise<z.infer<typeof ReapAnswer>> {
  const nowMs = components.clock.wallTime();
  const found = await scan(components, own);
  const goneStacks = new Set<string>();
  for (const stack of stacksToCheck(found, own, nowMs)) {
    if (await isGone(components.cloudFormation, stack)) goneStacks.add(stack);
  }
  const answer: z.infer<typeof ReapAnswer> = {
    terminated: [],
    interfaces: [],
    groups: [],
    balancers: [],
    disks: [],
    left: [],
  };
  for (const each of decideReap(found, { goneStacks, nowMs, ...(own === undefined ? {} : { own }) })) {
    try {
      await end(components, each);
      const ended = {
        group: answer.groups,
        balancer: answer.balancers,
        instance: answer.terminated,
        interface: answer.interfaces,
        disk: answer.disks,
      };
      ended[each.kind].push(each.id);
    } catch (error) {
      const { name, message } = error as Error;
      answer.left.push(`${each.id}: ${name}: ${message}`);
    }
  }
  return answer;
}

async function scan(
  { ec2, autoScaling, balancing }: ReapComponents,
  own: OwnDeployment | undefined,
): Promise<Found[]> {
  const byDeployment =
    own === undefined
      ? { Name: 'tag-key', Values: [tagKeys.deployment] }
      : { Name: `tag:${tagKeys.deployment}`, Values: [own.deployment] };
  // Require the token tag to exclude the control API's instance, which its Auto Scaling group terminates.
  const Filters = [byDeployment, { Name: 'tag-key', Values: [tagKeys.token] }];
  const found: Found[] = [];
  const add = (kind: Found['kind'], id: string | undefined, tags: readonly Tagged[] = []): void => {
    const tag = (key: string) => tags.find(({ Key }) => Key === key)?.Value;
    const deployment = tag(tagKeys.deployment);
    const expiresAt = tag(tagKeys.expiresAt);
    const stack = tag(tagKeys.stack);
    if (id === undefined || deployment === undefined) return;
    found.push({
      kind,
      id,
      deployment,
      ...(expiresAt === undefined ? {} : { expiresAt }),
      ...(stack === undefined ? {} : { stack }),
    });
  };
  const states = { Name: 'instance-state-name', Values: living };
  for await (const page of paginateDescribeInstances({ client: ec2 }, { Filters: [...Filters, states] })) {
    for (const { Instances = [] } of page.Reservations ?? []) {
      for (const { InstanceId, Tags } of Instances) add('instance', InstanceId, Tags);
    }
  }
  // List only detached interfaces. EC2 deletes attached interfaces with their instance.
  const free = { Name: 'status', Values: ['available'] };
  for await (const page of paginateDescribeNetworkInterfaces(
    { client: ec2 },
    { Filters: [...Filters, free] },
  )) {
    for (const { NetworkInterfaceId, TagSet } of page.NetworkInterfaces ?? []) {
      add('interface', NetworkInterfaceId, TagSet);
    }
  }
  // A volume is free only when its instance has ended, so a later call deletes it.
  const ofRehearsals = [byDeployment, { Name: 'tag-key', Values: [tagKeys.endsWithRun] }, free];
  for await (const page of paginateDescribeVolumes({ client: ec2 }, { Filters: ofRehearsals })) {
    for (const volume of page.Volumes ?? []) {
      if (diskOf(volume).endsWithRun) add('disk', volume.VolumeId, volume.Tags);
    }
  }
  for await (const page of paginateDescribeAutoScalingGroups(
    { client: autoScaling },
    { Filters: [byDeployment] },
  )) {
    for (const { AutoScalingGroupName, DesiredCapacity, Tags } of page.AutoScalingGroups ?? []) {
      if (DesiredCapacity !== 0) add('group', AutoScalingGroupName, Tags);
    }
  }
  for await (const { ResourceArn, Tags = [] } of balancersWithTags(balancing)) {
    const isOwn = Tags.some(({ Key, Value }) => Key === tagKeys.deployment && Value === own?.deployment);
    if (own === undefined || isOwn) add('balancer', ResourceArn, Tags);
  }
  return found;
}

/** Lists every load balancer of the region, because the API has no filter by tag. */
async function* balancersWithTags(client: ElasticLoadBalancingV2Client): AsyncGenerator<TagDescription> {
  for await (const { LoadBalancers = [] } of paginateDescribeLoadBalancers(
    { client, pageSize: TAGS_BATCH_SIZE },
    {},
  )) {
    const ResourceArns = LoadBalancers.flatMap(({ LoadBalancerArn }) => LoadBalancerArn ?? []);
    if (ResourceArns.length === 0) continue;
    yield* (await client.send(new DescribeTagsCommand({ ResourceArns }))).TagDescriptions ?? [];
  }
}

async function end(
  { ec2, autoScaling, balancing }: ReapComponents,
  { kind, id, deployment }: Found,
): Promise<void> {
  if (kind === 'instance') await ec2.send(new TerminateInstancesCommand({ InstanceIds: [id] }));
  else if (kind === 'interface')
    await ec2.send(new DeleteNetworkInterfaceCommand({ NetworkInterfaceId: id }));
  else if (kind === 'balancer') await balancing.send(new DeleteLoadBalancerCommand({ LoadBalancerArn: id }));
  else if (kind === 'disk') {
    const store = new EbsDisks({ ec2 }, { deployment });
    const disks = (await store.list()).filter((disk) => disk.id === id && disk.endsWithRun);
    await deleteDisks(store, disks, { isRequested: true });
  } else {
    await autoScaling.send(
      new UpdateAutoScalingGroupCommand({ AutoScalingGroupName: id, MinSize: 0, DesiredCapacity: 0 }),
    );
  }
}

/** True only if CloudFormation confirms the deletion. Other errors, such as denied access, prove nothing. */
async function isGone(cloudFormation: CloudFormationClient, stack: string): Promise<boolean> {
  try {
    const { Stacks = [] } = await cloudFormation.send(new DescribeStacksCommand({ StackName: stack }));
    return Stacks.length > 0 && Stacks.every(({ StackStatus }) => StackStatus === 'DELETE_COMPLETE');
  } catch (error) {
    const { name, message } = error as Error;
    return name === 'ValidationError' && /does not exist/.test(message);
  }
}
