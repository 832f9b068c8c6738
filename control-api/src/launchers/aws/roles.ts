/** Assumes the IAM roles of groups. Only the control API may do that, because all nodes share one instance role. */
import { AssumeRoleCommand, STSClient } from '@aws-sdk/client-sts';
import type { Launcher } from '../../ports/launcher.ts';

/** The longest session that STS allows if one role assumes another. */
const SESSION_SECONDS = 3_600;
const REQUEST_MS = 5_000;

export function roleAssumer(): NonNullable<Launcher['assumeRole']> {
  const client = new STSClient({
    requestHandler: { requestTimeout: REQUEST_MS, throwOnRequestTimeout: true },
  });
  return async (RoleArn, RoleSessionName) => {
    const command = new AssumeRoleCommand({ RoleArn, RoleSessionName, DurationSeconds: SESSION_SECONDS });
    const { Credentials } = await client.send(command).catch(({ name, message }: Error) => {
      throw new Error(
        name.startsWith('AccessDenied')
          ? `The control API may not assume ${RoleArn}. IAM needs some seconds for a new role. If this lasts, check that the stack still declares it.`
          : `STS has failed: ${message}. Check that the control API can reach STS.`,
      );
    });
    return {
      AccessKeyId: Credentials!.AccessKeyId!,
      SecretAccessKey: Credentials!.SecretAccessKey!,
      Token: Credentials!.SessionToken!,
      // Some SDKs cannot parse a fraction of a second.
      Expiration: Credentials!.Expiration!.toISOString().replace(/\.\d+/, ''),
    };
  };
}
