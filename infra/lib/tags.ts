/**
 * Tags on all resources of a deployment, including launched instances and volumes. IAM policies and the
 * `reap` function rely on them. A test compares the keys with the contract's `tagKeys`.
 */
import { Aws, Tags } from 'aws-cdk-lib';
import type { Construct } from 'constructs';

export const deploymentTag = 'skep:cluster';
export const stackTag = 'skep:stack';
export const expiryTag = 'skep:expires-at';
/** Set at launch on a machine's resources. The control API's instance does not have it. */
export const machineTag = 'skep:token';
/** Value of the expiry tag if the deployment does not expire. */
export const never = 'never';

/** Tags all taggable resources below `scope`. `expiresAt` is ISO 8601. */
export function tagDeployment(scope: Construct, name: string, expiresAt: string | undefined): void {
  const tags = Tags.of(scope);
  tags.add(deploymentTag, name);
  tags.add(expiryTag, expiresAt ?? never);
  tags.add(stackTag, Aws.STACK_ID);
}
