/** The cost estimate must use the same defaults as the CDK constructs. */

import { containerHost, DEFAULT_ARCHITECTURE } from '@skep/infra/container-host';
import { DeploymentContext } from '@skep/infra/deployment-context';
import { contextKeys, reservedKeys } from 'skep/runners/aws/app-context';
import { deploymentDefaults } from 'skep/runners/aws/cost/deployment-size';
import { expect, it } from 'vitest';

it.each(['arm64', 'x86_64'] as const)(
  'the cost estimate uses the default instance type for %s',
  (architecture) => {
    const { instanceType } = containerHost({ architecture });
    expect(String(instanceType)).toBe(deploymentDefaults.instanceTypes[architecture]);
  },
);

it('the command has the default architecture of the constructs', () => {
  expect(deploymentDefaults.architecture).toBe(DEFAULT_ARCHITECTURE);
});

it('the command knows the context keys of the CDK app', () => {
  expect([...contextKeys, ...Object.keys(reservedKeys)].sort()).toEqual(
    Object.keys(DeploymentContext.shape).sort(),
  );
});
