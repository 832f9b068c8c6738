import type { AgentConfig } from '@skep/contract';
import { expect, it, onTestFinished, vi } from 'vitest';
import { programParts } from './setup.ts';

it('passes the variables of EKS on only to a program with a service account', async () => {
  vi.stubEnv('AWS_ROLE_ARN', 'of-the-account');
  onTestFinished(() => void vi.unstubAllEnvs());
  const variablesOf = async (fields: object) =>
    (await programParts({ dataDirectory: '/unused', ...fields } as AgentConfig)).accountVariables;
  const variables = await variablesOf({ serviceAccount: 'backup' });
  expect(variables).toMatchObject({ AWS_ROLE_ARN: 'of-the-account' });
  expect(variables).not.toHaveProperty('PATH');
  expect(await variablesOf({})).toBeUndefined();
});
