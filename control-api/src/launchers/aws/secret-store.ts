/** The secrets of programs in Secrets Manager. Only the control API reads them, because all nodes share one IAM role. */
import { GetSecretValueCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { ownSecretError, type SecretStore } from '../../ports/secret-store.ts';

/** A deployment grants a secret just before it uses it, and IAM needs some seconds to apply that. */
const GRANT_MS = 20_000;
const RETRY_MS = 2_000;

/** A complete ARN ends with the secret's name, a dash and six random characters. */
const nameOf = (id: string) => /^arn:.*?:secret:(.+)-\w{6}$/.exec(id)?.[1] ?? id;

/** `own` has the names or ARNs of the deployment's own secrets. */
export function awsSecretStore(
  clock: Clock,
  own: readonly string[],
  client = new SecretsManagerClient(),
): SecretStore {
  async function get(SecretId: string) {
    for (const endMs = clock.now() + GRANT_MS; ; await sleep(clock, RETRY_MS)) {
      try {
        return await client.send(new GetSecretValueCommand({ SecretId }));
      } catch (error) {
        const { name, message } = error as Error;
        if (name === 'ResourceNotFoundException')
          throw new Error(`Secrets Manager has no secret ${SecretId}. Create it in the deployment's region.`);
        if (!name.startsWith('AccessDenied'))
          throw new Error(`Secrets Manager cannot return ${SecretId}: ${message}`);
        if (clock.now() < endMs) continue;
        throw new Error(
          `The secret ${SecretId} does not exist, or the control API may not read it or use its key. ` +
            'If the stack does not declare this cluster, name the secret in `readableSecrets` of the stack.',
        );
      }
    }
  }

  return {
    identify: nameOf,
    async read(source) {
      const { Name, SecretString = '', SecretBinary } = await get(source);
      if (own.map(nameOf).includes(Name!)) throw ownSecretError(source);
      return SecretBinary ?? new TextEncoder().encode(SecretString);
    },
  };
}
