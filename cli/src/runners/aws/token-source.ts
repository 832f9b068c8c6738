/** Chooses the token for a deployment's control API: the admin's from Secrets Manager, or the user's own. */
import { jsonOf } from '@skep/contract/unknown-values';
import * as z from 'zod';
import { readToken } from '../../api/token-file.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { TargetDeployment } from './deployment.ts';
import type { ControlAccess } from './stack-outputs.ts';

const AdminSecret = z.object({ token: z.string().regex(/^[\x21-\x7e]{16,1000}$/) });

export interface TokenSource {
  /** Where the user's own token is. Undefined for the admin's secret. */
  readonly ownPlace?: string;
  /** Returns the current token. Rejects with `CliError`. */
  read(outputs: ControlAccess): Promise<string>;
}

export function adminSecret({ account, stack }: TargetDeployment): TokenSource {
  return {
    async read(outputs) {
      const secret = AdminSecret.safeParse(jsonOf(await account.secret(outputs.AdminTokenSecret)));
      if (secret.success) return secret.data.token;
      throw new CliError(
        'not-a-deployment',
        exitCodes.failed,
        `The admin secret of ${stack} contains no valid token. It may have been edited. Deploy the stack again to create a new one.`,
      );
    },
  };
}

/** Prefers the file, then the admin's secret, then the value of `$SKEP_TOKEN`. Rejects with `CliError`. */
export async function chooseTokenSource(
  deployment: TargetDeployment,
  outputs: ControlAccess,
  { file, variable }: { file: string | undefined; variable: string | undefined },
): Promise<TokenSource> {
  if (file !== undefined) return { ownPlace: file, read: async () => readToken(file) };
  const secret = adminSecret(deployment);
  try {
    await secret.read(outputs);
    return secret;
  } catch (error) {
    if (!(error instanceof CliError && error.code === 'access-denied')) throw error;
    if (variable) return { ownPlace: '$SKEP_TOKEN', read: async () => variable };
    throw new CliError(
      error.code,
      exitCodes.refused,
      `AWS denied access to the admin secret of ${deployment.stack}. Use your own token with --token-file FILE or $SKEP_TOKEN. An admin creates one with \`skep tokens create NAME --role ROLE\`.`,
      { cause: error },
    );
  }
}

/** The error for a token that the control API does not accept. */
export function rejectedToken({ stack }: TargetDeployment, { ownPlace }: TokenSource): CliError {
  const message =
    ownPlace === undefined
      ? `The control API of ${stack} rejects the token in the admin secret. A changed secret takes effect within a minute, so try again then.`
      : `The control API of ${stack} rejects the token in ${ownPlace}. It may be mistyped, expired or revoked. Ask an admin for a new one.`;
  return new CliError('unauthorized', exitCodes.refused, message);
}
