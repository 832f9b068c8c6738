/** The error names in these tests are the real ones from AWS services and the SDK. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { CliError, describeFailure } from '../../basics/failure.ts';
import { awsFailure, callAws } from './aws-failure.ts';

function sdkError(name: string, message: string, fields: object = {}): Error {
  return Object.assign(new Error(message), { name, ...fields });
}

const answered = { $metadata: { httpStatusCode: 400 } };

describe('awsFailure', () => {
  it.each([
    ['CredentialsProviderError', {}, 'no-credentials', 5, /aws configure/],
    ['ExpiredTokenException', answered, 'credentials-expired', 5, /aws sso login/],
    ['InvalidClientTokenId', answered, 'bad-credentials', 5, /get-caller-identity/],
    ['AccessDeniedException', answered, 'access-denied', 5, /docs\/how-to\/deploy-on-aws\.md/],
    ['UnauthorizedOperation', answered, 'access-denied', 5, /docs\/how-to\/deploy-on-aws\.md/],
    ['ThrottlingException', answered, 'throttled', 5, /Wait a minute/],
    ['ResourceNotFoundException', answered, 'not-found', 3, /--region, --profile and --stack/],
    ['Error', { code: 'ENOTFOUND' }, 'unreachable', 4, /cannot be reached/],
    ['TimeoutError', {}, 'unreachable', 4, /cannot be reached/],
    ['ServiceException', answered, 'aws', 1, /AWS rejected the request: ServiceException: some reason\./],
  ] as const)('%s', (name, fields, code, exitCode, message) => {
    const failure = describeFailure(awsFailure(sdkError(name, 'some reason', fields)));
    expect(failure).toMatchObject({ code, exitCode });
    expect(failure.message).toMatch(message);
  });

  it('reports a missing region as a usage error', () => {
    expect(describeFailure(awsFailure(new Error('Region is missing')))).toMatchObject({
      code: 'no-region',
      exitCode: 2,
    });
  });

  it('leaves CliError and internal errors unchanged', () => {
    const own = new CliError('usage', 2, 'no');
    expect(awsFailure(own)).toBe(own);
    expect(describeFailure(awsFailure(new TypeError('oops'))).code).toBe('internal');
  });

  it('rejects with the abort reason after an interrupt', async () => {
    const interrupted = new AbortController();
    interrupted.abort(new Error('interrupted by SIGINT'));
    const asked = callAws(() => Promise.reject(sdkError('AbortError', 'aborted')), interrupted.signal);
    await expect(asked).rejects.toThrow('interrupted by SIGINT');
  });
});

it('no file imports the AWS SDK statically, because it is slow to load', () => {
  const root = join(import.meta.dirname, '../..');
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((path) =>
    /(?<!\.test)\.ts$/.test(path),
  );
  const loads = files.filter((path) =>
    /^(import|export) (?!type )[^;]*from '@aws-sdk\//m.test(readFileSync(join(root, path), 'utf8')),
  );
  expect(files.length).toBeGreaterThan(40);
  expect(loads).toEqual([]);
});
