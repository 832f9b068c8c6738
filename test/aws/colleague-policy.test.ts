/** Evaluates the IAM policy in docs/how-to/deploy-on-aws.md, with which a colleague opens the tunnel. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DEPLOYMENT_TAG, MACHINE_TAG } from '../../infra/lib/tags.ts';
import { ACCOUNT, isAllowed, REGION } from '../../infra/testing/policies.ts';

const text = readFileSync(join(import.meta.dirname, '../../docs/how-to/deploy-on-aws.md'), 'utf8');
const section = text.split('### Let a colleague connect')[1]!;
const policy = JSON.parse(/```json\n(\{\s+"Version".+?)```/s.exec(section)![1]!);
const may = (action: string, resource: string, context = {}) =>
  isAllowed(`arn:aws:iam::${ACCOUNT}:user/ada`, [{ name: 'colleague', policy }], {
    action,
    resource,
    context,
  });
const arn = (service: string, name: string) => `arn:aws:${service}:${REGION}:${ACCOUNT}:${name}`;

it('finds the control API of one stack', async () => {
  expect(await may('cloudformation:DescribeStacks', arn('cloudformation', 'stack/Skep/0123'))).toBe(true);
  expect(await may('cloudformation:DescribeStacks', arn('cloudformation', 'stack/Wasps/0123'))).toBe(false);
  expect(await may('autoscaling:DescribeAutoScalingGroups', '*')).toBe(true);
});

it.each([
  ['the control API', { [DEPLOYMENT_TAG]: 'Skep' }, true],
  ['a node', { [DEPLOYMENT_TAG]: 'Skep', [MACHINE_TAG]: 'a'.repeat(64) }, false],
  ['another deployment', { [DEPLOYMENT_TAG]: 'Wasps' }, false],
  ['an instance without tags', {}, false],
])('judges a session to %s', async (_, tags, expected) => {
  const context = Object.fromEntries(
    Object.entries(tags).map(([key, value]) => [`ssm:resourceTag/${key}`, value]),
  );
  expect(await may('ssm:StartSession', arn('ec2', 'instance/i-0123456789abcdef0'), context)).toBe(expected);
});

it('allows no shell', async () => {
  expect(await may('ssm:StartSession', arn('ssm', 'document/SSM-SessionManagerRunShell'))).toBe(false);
  const unchecked = {
    [`ssm:resourceTag/${DEPLOYMENT_TAG}`]: 'Skep',
    'ssm:SessionDocumentAccessCheck': 'false',
  };
  expect(await may('ssm:StartSession', arn('ec2', 'instance/i-0123456789abcdef0'), unchecked)).toBe(false);
});

it('names no other document, and no secret, table or function', () => {
  const statements: { Action: string | string[]; Resource: string }[] = policy.Statement;
  // The simulator cannot evaluate the ARN of a public document, which has no account.
  const documents = statements.map(({ Resource }) => Resource).filter((each) => each.includes('document'));
  expect(documents).toEqual(['arn:aws:ssm:*::document/AWS-StartPortForwardingSession']);
  expect(new Set(statements.flatMap(({ Action }) => Action))).toEqual(
    new Set([
      'cloudformation:DescribeStacks',
      'autoscaling:DescribeAutoScalingGroups',
      'ssm:StartSession',
      'ssm:TerminateSession',
      'ssm:ResumeSession',
    ]),
  );
});
