/** The CDK CLI's messages come from real runs (testdata/) and from its source code. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { cdkError } from './cdk-failure.ts';

const recorded = (name: string) => readFileSync(new URL(`testdata/${name}`, import.meta.url), 'utf8');
const errorOf = (stderr: string, failures: readonly string[] = []) =>
  cdkError({
    stderr,
    failures,
    stack: 'Skep',
    account: '123456789012',
    region: 'eu-west-1',
    logFile: '/x.log',
  });

describe('cdkError', () => {
  it('takes the reason from the CDK’s summary if the CDK has printed no event for the failure', () => {
    const wrapped = recorded('deploy-fails.stderr.txt').replace(' is not', '\n  is not');
    const { message } = errorOf(
      `${wrapped}\n  CloudTrail delivery can lag up to 15 minutes behind the failure.`,
    );
    expect(message).toMatch(/^Bad\/X: 'int' object is not iterable\. CloudFormation rolls back/);
  });

  it.each([
    [
      'not-bootstrapped',
      5,
      recorded('not-bootstrapped.stderr.txt'),
      [],
      /npx cdk bootstrap aws:\/\/123456789012\/eu-west-1/,
    ],
    [
      'no-credentials',
      5,
      'Unable to resolve AWS account to use. It must be either configured when you define your CDK Stack, or through the environment',
      [],
      /aws configure/,
    ],
    ['not-found', 3, 'No stacks match the name(s) Skep', [], /no stack Skep/],
    [
      'unreachable',
      4,
      'Skep: connect ECONNREFUSED 127.0.0.1:9\n‣ Error: connect ECONNREFUSED 127.0.0.1:9',
      [],
      /ECONNREFUSED/,
    ],
    [
      'quota',
      5,
      'DeploymentError: failed',
      [
        'Cluster/Running: VcpuLimitExceeded: you have requested more vCPU capacity than your current limit of 32',
      ],
      /Service Quotas.*skep aws destroy --stack Skep --region eu-west-1/,
    ],
    [
      'cdk',
      1,
      recorded('deploy-fails.stderr.txt'),
      ["X: 'int' object is not iterable"],
      /^X: 'int' object is not iterable\. CloudFormation rolls back.*\/x\.log/,
    ],
    [
      'cdk',
      1,
      'app failed\n  at file.ts:3\nError: expiresAt is invalid: x.',
      [],
      /^Error: expiresAt is invalid: x\. The CDK's output/,
    ],
    [
      'cdk',
      1,
      'c7a.medium is x86_64.\nnode infra/bin/skep.ts: Subprocess exited with error 1\n',
      [],
      /^c7a.medium is x86_64\. The CDK's/,
    ],
    ['cdk', 1, '', [], /without an error message/],
  ] as const)('returns %s with exit status %i', (code, exitCode, stderr, failures, message) => {
    const error = errorOf(stderr, failures);
    expect(error).toMatchObject({ code, exitCode });
    expect(error.message).toMatch(message);
    expect(error.message).not.toContain('\n');
  });
});
