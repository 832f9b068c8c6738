/** Lets the control API read the secrets of programs. The nodes get no right, because they share one role. */
import { sourceFor } from '@skep/contract';
import * as iam from 'aws-cdk-lib/aws-iam';
import type { ISecret } from 'aws-cdk-lib/aws-secretsmanager';
import { ArnFormat, Aws, Stack, Token } from 'aws-cdk-lib/core';
import { acknowledgeWildcard } from './acknowledgements.ts';

/** A secret of your app, or the name or the complete ARN of one in Secrets Manager. */
export type SecretSource = string | ISecret;

/** Secrets Manager cannot always find a secret by an ARN without its last six characters (aws/aws-cdk#18555). */
export function secretIdOf(source: SecretSource): string {
  return typeof source === 'string' ? source : (source.secretFullArn ?? source.secretName);
}

/** A name may have `*`, or `$SKEP_SLOT`. */
export function grantSecrets(role: iam.Role, sources: readonly SecretSource[]): void {
  const stack = Stack.of(role);
  const arnOf = (id: string) =>
    id.startsWith('arn:')
      ? id
      : stack.formatArn({
          service: 'secretsmanager',
          resource: 'secret',
          resourceName: `${sourceFor(id, '*')}-??????`,
          arnFormat: ArnFormat.COLON_RESOURCE_NAME,
        });
  const resources = sources.map((source) => {
    if (typeof source === 'string' && Token.isUnresolved(source))
      throw new Error('The name of a secret is a token, so Skep cannot grant it. Pass the ISecret itself.');
    if (typeof source === 'string') return arnOf(source);
    // `grantRead` would name the role in the key's policy. The role waits for the check of the spec, which names the secret.
    return source.secretFullArn ?? `${source.secretArn}-??????`;
  });
  if (resources.length === 0) return;
  const reason = 'Each node has its own secret. The condition limits decryption to those secrets.';
  for (const resource of [...resources, '*']) acknowledgeWildcard(role, resource, reason);
  role.addToPrincipalPolicy(
    new iam.PolicyStatement({
      sid: 'ReadSecretsOfPrograms',
      actions: ['secretsmanager:GetSecretValue'],
      resources,
    }),
  );
  // The app does not know which key an imported secret has. By default, a key's policy lets IAM decide.
  role.addToPrincipalPolicy(
    new iam.PolicyStatement({
      sid: 'DecryptSecretsOfPrograms',
      actions: ['kms:Decrypt'],
      resources: ['*'],
      conditions: {
        StringEquals: { 'kms:ViaService': `secretsmanager.${Aws.REGION}.amazonaws.com` },
        StringLike: { 'kms:EncryptionContext:SecretARN': resources },
      },
    }),
  );
}
