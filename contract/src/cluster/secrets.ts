/** The secrets of programs. A spec has only their names. See docs/how-to/control-access.md#give-nodes-secrets. */

import type { Compute } from '@skep/host';
import * as z from 'zod';

export const secretLimits = { perGroup: 20, bytes: 2 ** 20 } as const;

/** The folder in memory that is `SKEP_SECRETS` in a container. */
export const SECRETS_DIRECTORY = '/run/skep-secrets';

const slotVariable = /\$SKEP_SLOT\b|\$\{SKEP_SLOT\}/g;
const SECRETS_HINT = 'Give each file a source, as in secrets: { key: validators/$SKEP_SLOT }.';

const FileName = z
  .string()
  .regex(/^\w[\w.-]{0,99}$/, 'Name the file with letters, digits, dots, dashes and underscores.');

/** A path, the name or the ARN of a secret in Secrets Manager, or `SECRET/KEY` on Kubernetes. */
const SecretSource = z
  .string(SECRETS_HINT)
  .min(1)
  .max(1_000)
  .refine(
    (text) => !/[$*?\p{C}]/u.test(sourceFor(text, '')),
    'Write the name of a secret. Its only variable is $SKEP_SLOT.',
  );

export const SecretSources = z
  .record(FileName, SecretSource, {
    error: (issue) => (issue.code === 'invalid_key' ? issue.issues[0]?.message : SECRETS_HINT),
  })
  .refine(
    (each) => Object.keys(each).length <= secretLimits.perGroup,
    `use at most ${secretLimits.perGroup} secrets`,
  );

/** The values of a node's secrets in base64, by the names of their files. */
export const SecretFiles = z.record(FileName, z.base64());

/** A value that must not appear in a report. The `value` of a secret's file is in base64. */
export const KnownSecret = z.object({ kind: z.enum(['env', 'secret']), name: z.string(), value: z.string() });
export type KnownSecret = z.infer<typeof KnownSecret>;

/** Tells whether a machine has the current values. Without its join secret, the result does not help to guess a password. */
export function secretsFingerprint(
  compute: Compute,
  joinSecret: string,
  files: z.infer<typeof SecretFiles>,
): Uint8Array {
  const encoder = new TextEncoder();
  const text = JSON.stringify(files, Object.keys(files).sort());
  return compute.hmacSha256(encoder.encode(joinSecret), encoder.encode(text));
}

/** The secret that a source means for one node. */
export const sourceFor = (source: string, slot: string): string => source.replace(slotVariable, slot);

/** Whether each node has its own secret. */
export const isPerNode = (source: string): boolean => sourceFor(source, '') !== source;

/** Whether `text` is what the source means for any node of a group, also for one that joins later. */
export function isSourceOf(source: string, group: string, text: string): boolean {
  const slots = text.match(new RegExp(`${group}-\\d+`, 'g')) ?? [];
  return ['', ...slots].some(
    (slot) => sourceFor(source, slot) === text && (slot !== '' || !isPerNode(source)),
  );
}

/** The refusal of a secret whose file would also reach the nodes in another way. */
export function describeExposedSecret(path: string, place: 'files' | 'build'): string {
  return place === 'files'
    ? `The secret ${path} is also in \`files\`, so every node of that group would get it. Move it out of that folder.`
    : `The secret ${path} lies in the context of a build, so the image could contain it. Move it, or list it in .dockerignore.`;
}
