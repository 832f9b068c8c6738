/**
 * CloudFormation stores the properties of each custom resource, and sends them again to whichever release is
 * deployed by then.
 */
import { LifecycleProperties } from '../aws/lambdas.ts';
import type { Format } from './format.ts';

export const LIFECYCLE_FORMAT = 2;

export const lifecycleFormat: Format<LifecycleProperties> = {
  schema: LifecycleProperties,
  version: LIFECYCLE_FORMAT,
  versionOf: ({ Format }) => Format,
  // The cluster of format 1 lacks these two. Only its deletion can reach a later release, and that needs no
  // bucket.
  migrations: { 1: (properties) => ({ DiskPolicy: 'Retain', Bucket: '', ...properties }) },
  remedy: 'Deploy the stack again with the version of Skep that has created it.',
};
