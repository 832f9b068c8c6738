/** The CDK's messages come from real runs and from its source code. */
import { describe, expect, it } from 'vitest';
import { cdkError } from './cdk-failure.ts';

const NOT_BOOTSTRAPPED =
  "SSM parameter /cdk-bootstrap/hnb659fds/version not found. Has the environment been bootstrapped? Please run 'cdk bootstrap'";
const RESOURCE_FAILED = `Bad failed: DeploymentError: Resource updates failed:
Bad/X  (AWS::IAM::InstanceProfile X)
  'int' object is not iterable
Source Location: file:///app/bad.mjs:4 (:)
                 ...node internals...`;

const errorOf = (message: string, failures: readonly string[] = []) =>
  cdkError({
    message,
    failures,
    stack: 'Skep',
    account: '123456789012',
    region: 'eu-west-1',
    logFile: '/x.log',
  });

describe('cdkError', () => {
  it('takes the reason from the CDK’s summary if the CDK has sent no event for the failure', () => {
    const wrapped = RESOURCE_FAILED.replace(' is not', '\n  is not');
    const { message } = errorOf(
      `${wrapped}\n  CloudTrail delivery can lag up to 15 minutes behind the failure.`,
    );
    expect(message).toMatch(/^Bad\/X: 'int' object is not iterable\. CloudFormation rolls back/);
  });

  it.each([
    ['not-bootstrapped', 5, NOT_BOOTSTRAPPED, [], /npx cdk bootstrap aws:\/\/123456789012\/eu-west-1/],
    [
      'no-credentials',
      5,
      'Unable to resolve AWS account to use. It must be either configured when you define your CDK Stack, or through the environment',
      [],
      /aws configure/,
    ],
    ['unreachable', 4, 'connect ECONNREFUSED 127.0.0.1:9', [], /ECONNREFUSED/],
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
      RESOURCE_FAILED,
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
    ['cdk', 1, 'c7a.medium is x86_64.\n', [], /^c7a.medium is x86_64\. The CDK's/],
    [
      'cdk',
      1,
      'Skep: fail: docker build --tag x . exited with error code 1: DEPRECATED\nlookup registry: no such host\n',
      [],
      /^Docker could not build.* It says: lookup registry: no such host\. See/,
    ],
    ['cdk', 1, '', [], /without an error message/],
  ] as const)('returns %s with exit status %i', (code, exitCode, text, failures, message) => {
    const error = errorOf(text, failures);
    expect(error).toMatchObject({ code, exitCode });
    expect(error.message).toMatch(message);
    expect(error.message).not.toContain('\n');
  });
});
