/** A change of each context key must reach the resource that applies it, or the one that refuses it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, it } from 'vitest';
import { resourcesOf, skepStack } from '../testing/synthesis.ts';
import { DeploymentContext, readDeployment } from './deployment-context.ts';

const subnets = (number: number) => [
  { subnetId: `subnet-${number}`, zone: 'eu-north-1a', cidr: `10.0.${number}.0/24` },
];
const controlSubnets = [{ subnetId: 'subnet-3', zone: 'eu-north-1a' }];
const network = { vpcId: 'vpc-1', nodeSubnets: subnets(1), peerSubnets: subnets(2), controlSubnets };

/** For each key: a new value, and the resources whose properties it must change. */
const changes: Record<keyof typeof DeploymentContext.shape, [unknown, ...string[]]> = {
  spec: ['lab.yaml', 'UpdateCheck', 'Runninglab', 'Runningskep'],
  stack: ['Other', 'Logs'],
  cluster: [false, 'UpdateCheck', 'Runningskep'],
  rollingUpdate: [false, 'UpdateCheck', 'Runningskep'],
  replace: ['old', 'UpdateCheck'],
  downgradeFrom: ['9.0.0', 'UpdateCheck'],
  removalPolicy: ['destroy', 'Disks', 'Runningskep', 'FunctionsTeardown'],
  allowEmptyMembers: [true, 'Runningskep'],
  unset: ['spec', 'UpdateCheck'],
  bootstrap: [5, 'Runningskep'],
  index: [1, 'Runningskep'],
  peers: [1, 'Runningskep'],
  zones: ['eu-north-1a,eu-north-1b,eu-north-1c', 'UpdateCheck'],
  instanceTypes: ['m7i.large', 'Runningskep', 'FleetTemplate'],
  readableSecrets: ['lab/*', 'ControlPlaneRoleDefaultPolicy'],
  spot: ['bootstrap', 'FunctionsDeploy'],
  onDemandFallback: [true, 'FunctionsDeploy'],
  expiresAt: ['2030-01-01T00:00:00Z', 'Serving', 'Runningskep', 'FunctionsReap'],
  architecture: ['arm64', 'BuiltImage', 'ControlPlaneTemplate', 'FleetTemplate'],
  controlInstanceType: ['m7i.large', 'Serving', 'ControlPlaneTemplate'],
  amiParameter: [
    '/own/ami',
    'UpdateCheck',
    'Runningskep',
    'FunctionsDeploy',
    'ControlPlaneTemplate',
    'FleetTemplate',
  ],
  baseImage: ['example.org/node:24', 'BuiltImage'],
  image: [
    `example.org/skep@sha256:${'0'.repeat(64)}`,
    'Serving',
    'Runningskep',
    'ControlPlaneTemplate',
    'FunctionsDeploy',
  ],
  volumeGiB: [60, 'FleetTemplate'],
  volumeKeyArn: ['arn:aws:kms:eu-north-1:123456789012:key/1', 'FleetTemplate', 'ControlPlaneTemplate'],
  volumeThroughput: [250, 'FleetTemplate'],
  alertEmail: ['bob@example.org', 'MonitoringAlertsbobexampleorg'],
  budgetUsd: [10, 'MonitoringBudget'],
  cidr: ['10.9.0.0/16', 'UpdateCheck'],
  network: [network, 'UpdateCheck'],
  domain: [
    { name: 'skep.example.org', certificateArn: 'arn:aws:acm:eu-north-1:1:certificate/1' },
    'ControlPlaneTemplate',
  ],
};

function synthesize(context: object) {
  const all = { spot: 'peer', alertEmail: 'ada@example.org', ...context };
  const { props, ...stack } = readDeployment(all, () => 'name: lab');
  // The list of given keys would change the update check for every key, and so hide one that it does not compare.
  return resourcesOf(
    Template.fromStack(skepStack({ ...props, ...stack, options: { ...stack.options, given: [] } })),
  );
}

let deployed: ReturnType<typeof synthesize> | undefined;

it.each(Object.entries(changes))(
  'a new %s changes the template',
  { tags: ['slow'] },
  (key, [value, ...expected]) => {
    deployed ??= synthesize({});
    const after = synthesize({ [key]: value });
    const changed = Object.keys({ ...deployed, ...after })
      .filter((id) => !isDeepStrictEqual(deployed![id]?.Properties, after[id]?.Properties))
      .map((id) => id.replace(/^Cluster|\w{8}$/g, ''));
    expect(changed).toEqual(expect.arrayContaining(expected));
  },
);

it.each([
  [{ cluster: false, peers: 3 }, 'peers has no effect with cluster=false'],
  [{ network, cidr: '10.9.0.0/16' }, 'cidr and zones describe a new VPC'],
  [{ unset: 'spot' }, 'spot is both set and listed in unset'],
  [{ unset: 'expiry' }, 'context is invalid: unset'],
  [{ replace: 'skep' }, 'Cluster skep cannot replace itself'],
])('refuses a key that would be ignored: %#', (context, message) => {
  expect(() => synthesize(context)).toThrow(message);
});

it('the reference says what a change of each key does', () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/aws-constructs.md'), 'utf8');
  const section = page.split('## Changes to a deployed stack')[1]!;
  expect(Object.keys(DeploymentContext.shape).filter((key) => !section.includes(`\`${key}\``))).toEqual([]);
});
