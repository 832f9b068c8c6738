/** The two secrets of a deployment in Secrets Manager. */
import {
  GetSecretValueCommand,
  PutSecretValueCommand,
  type SecretsManagerClient,
} from '@aws-sdk/client-secrets-manager';
import { jsonOf } from '@skep/contract/unknown-values';
import * as z from 'zod';
import type { TokenSecrets } from '../ports/token-secrets.ts';

const AdminSecret = z.object({ token: z.string().min(32) });
const IdentitySecret = z.object({ seed: z.string().min(32) });

export interface DeploymentSecrets {
  readonly adminToken: string;
  /** See identity.ts. */
  readonly seed: string;
}

/** `ids` are names or ARNs. Error messages name the secret but never include its value. */
export async function readSecrets(
  client: SecretsManagerClient,
  ids: { readonly admin: string; readonly identity: string },
): Promise<DeploymentSecrets> {
  const [{ token }, { seed }] = await Promise.all([
    read(client, ids.admin, AdminSecret),
    read(client, ids.identity, IdentitySecret),
  ]);
  return { adminToken: token, seed };
}

/** The token `viewer` has no secret of its own, because it is derived from the seed. */
export function adminSecret(client: SecretsManagerClient, id: string): TokenSecrets {
  return {
    refreshMs: 30_000,
    remedy: `put {"token": "…"} with at least 32 new characters into the secret that the stack's output AdminTokenSecret names`,
    read: async () => ({ admin: (await read(client, id, AdminSecret)).token }),
    write: {
      async admin(token) {
        await client.send(
          new PutSecretValueCommand({ SecretId: id, SecretString: JSON.stringify({ token }) }),
        );
      },
    },
  };
}

async function read<T extends z.ZodType>(
  client: SecretsManagerClient,
  id: string,
  schema: T,
): Promise<z.output<T>> {
  let text: string | undefined;
  try {
    ({ SecretString: text } = await client.send(new GetSecretValueCommand({ SecretId: id })));
  } catch (error) {
    const { name, message } = error as Error;
    throw new Error(
      `the secret ${id} cannot be read (${name}: ${message}): check its name and your permissions`,
    );
  }
  const parsed = schema.safeParse(jsonOf(text ?? ''));
  if (parsed.success) return parsed.data;
  const path = parsed.error.issues[0]?.path.join('.') || 'top level';
  throw new Error(`the secret ${id} is invalid (${path}): deploy again to recreate it`);
}
