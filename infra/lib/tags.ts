/**
 * Tags on all resources of a deployment, including launched instances and volumes. IAM policies and the
 * `reap` function rely on them. A test compares the keys with the contract's `tagKeys`.
 */
import { Aws, Stack, Tags } from 'aws-cdk-lib/core';
import type { Construct } from 'constructs';

export const DEPLOYMENT_TAG = 'skep:deployment';
export const STACK_TAG = 'skep:stack';
/** Set at launch on a machine's resources. The control API's instance does not have it. */
export const MACHINE_TAG = 'skep:token';
/** Set on the security group and the Elastic IPs of a group. The shared security groups do not have it. */
export const GROUP_TAG = 'skep:group';
/** Set on the volume of a slot. Root volumes do not have it. */
export const DISK_TAG = 'skep:disk';
/** Set on the disks of a rehearsal. */
export const REHEARSAL_TAG = 'skep:ends-with-run';
/** Says whether a disk may have data. */
export const USED_TAG = 'skep:used';
/** Has the deployment's name on the current disks of programs, and on nothing else. */
export const BACKUP_TAG = 'skep:backup';
/** The tags that a restore changes on a volume. Without `DEPLOYMENT_TAG` among them, no volume can join or leave a deployment. */
export const assignedTags = [
  'Name',
  'skep:uid',
  'skep:cluster',
  'skep:slot',
  'skep:address',
  'skep:assignment',
  BACKUP_TAG,
  DISK_TAG,
  USED_TAG,
];
/** Below the default priority of `Tags.of`, so that it can override a tag of the stack's `tags` property. */
const STACK_TAG_PRIORITY = 50;

/**
 * Tags all taggable resources below `scope`. The expiry time is not a tag: a new time would change the launch
 * template, and so replace the control API.
 */
export function tagDeployment(scope: Construct, name: string): void {
  const tags = Tags.of(scope);
  // CloudFormation puts the stack's own tags on a launch template, but not on the instances that it launches.
  for (const [key, value] of Object.entries(Stack.of(scope).tags.tagValues()))
    tags.add(key, value, { priority: STACK_TAG_PRIORITY });
  tags.add(DEPLOYMENT_TAG, name);
  tags.add(STACK_TAG, Aws.STACK_ID);
}
