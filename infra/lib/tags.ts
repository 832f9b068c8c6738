/**
 * Tags on all resources of a deployment, including launched instances and volumes. IAM policies and the
 * `reap` function rely on them. A test compares the keys with the contract's `tagKeys`.
 */
import { Aws, Tags } from 'aws-cdk-lib';
import type { Construct } from 'constructs';

export const DEPLOYMENT_TAG = 'skep:cluster';
export const STACK_TAG = 'skep:stack';
export const EXPIRY_TAG = 'skep:expires-at';
/** Set at launch on a machine's resources. The control API's instance does not have it. */
export const MACHINE_TAG = 'skep:token';
/** Value of the expiry tag if the deployment does not expire. */
export const NEVER = 'never';

/** Tags all taggable resources below `scope`. `expiresAt` is ISO 8601. */
export function tagDeployment(scope: Construct, name: string, expiresAt: string | undefined): void {
  const tags = Tags.of(scope);
  tags.add(DEPLOYMENT_TAG, name);
  tags.add(EXPIRY_TAG, expiresAt ?? NEVER);
  tags.add(STACK_TAG, Aws.STACK_ID);
}
