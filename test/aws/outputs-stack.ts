/** Creates a minimal stack with the outputs that the CLI reads. */
import {
  CloudFormationClient,
  CreateStackCommand,
  waitUntilStackCreateComplete,
} from '@aws-sdk/client-cloudformation';
import { tagKeys } from '@skep/contract';
import type { StackOutputs } from 'skep/runners/aws/stack-outputs';
import { EMULATOR_REGION, type Emulator } from '../../tools/aws-local/account/emulator.ts';

/** A CloudFormation value: text, or an intrinsic function. */
export type Value = string | object;

/** Tags of a resource that belongs to the stack. */
export const ownTags = [{ Key: tagKeys.stack, Value: { Ref: 'AWS::StackId' } }];

/** SDK client options for the emulator. */
export function clientOf({ url }: Emulator) {
  return {
    endpoint: url,
    region: EMULATOR_REGION,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
  };
}

/** Returns the stack id. Outputs default to `none`. */
export async function createOutputsStack(
  emulator: Emulator,
  name: string,
  resources: object,
  outputs: Partial<Record<keyof StackOutputs | 'LogGroup', Value>>,
): Promise<string> {
  const cloudFormation = new CloudFormationClient(clientOf(emulator));
  const none: Record<
    keyof Omit<
      StackOutputs,
      | 'SkepVersion'
      | 'ClusterName'
      | 'ElasticIps'
      | 'OutdatedNodes'
      | 'ControlSettings'
      | 'Image'
      | 'Url'
      | 'LoadBalancerDnsName'
    >,
    Value
  > = {
    DeployFunction: 'none',
    TeardownFunction: 'none',
    BuildFunction: 'none',
    RunTestsFunction: 'none',
    ReapFunction: 'none',
    AdminTokenSecret: 'none',
    ControlGroup: 'none',
    SourceHash: 'none',
    Table: 'table',
    BundlesBucket: 'none',
    Architecture: 'arm64',
    NodeInstanceType: 't4g.small',
    Spot: 'false',
    OnDemandFallback: 'false',
  };
  const all = Object.entries({ ...none, ...outputs }).map(([key, value]) => [key, { Value: value }]);
  const template = { Resources: resources, Outputs: Object.fromEntries(all) };
  const { StackId = '' } = await cloudFormation.send(
    new CreateStackCommand({ StackName: name, TemplateBody: JSON.stringify(template) }),
  );
  await waitUntilStackCreateComplete(
    { client: cloudFormation, maxWaitTime: 60, minDelay: 0.2, maxDelay: 1 },
    { StackName: name },
  );
  return StackId;
}
