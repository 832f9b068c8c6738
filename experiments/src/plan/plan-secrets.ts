/** Results that are written to be shared must not have the values of `secrets`, or those of `env`, which often holds passwords. */
import { codeUsersOf } from '@skep/contract';
import { envIn, KnownSecrets, placeholderOf } from '@skep/contract/cluster/known-secrets';

type Versions = Parameters<typeof codeUsersOf>[0];

export const SECRETS_NOTE =
  'This report leaves out the values of env and secrets. The saved scenario, the logs and the data of the nodes may have them, so keep those private.';

export const hasSecrets = (plan: Versions): boolean =>
  codeUsersOf(plan).some(({ env, secrets }) => Object.keys({ ...env, ...secrets }).length > 0);

/** The `env` of all versions of a scenario. Only the control API knows the values of `secrets`. */
export function secretsOfPlan(plan: Versions, variant = ''): KnownSecrets {
  const known = new KnownSecrets(variant);
  for (const secret of envIn(codeUsersOf(plan))) known.add(secret);
  return known;
}

/** The JSON of a part of a scenario, with a placeholder for each value of an `env`. */
export function jsonWithoutEnv(fields: unknown): string {
  const hidden = ([name, value]: [string, unknown]) => [name, value === null ? null : placeholderOf(name)];
  return JSON.stringify(fields, (key, value) =>
    key === 'env' && value ? Object.fromEntries(Object.entries(value).map(hidden)) : value,
  );
}
