/** A group's `env` often holds passwords. Results that are written to be shared must not have its values. */
import { codeUsersOf, type KnownSecret } from '@skep/contract';
import { envIn, KnownSecrets, placeholderOf } from '@skep/contract/cluster/known-secrets';

type Versions = Parameters<typeof codeUsersOf>[0];

export const ENV_NOTE =
  'This report leaves out the values of env. The saved scenario, the logs and the data of the nodes may have them, so keep those private.';

export const hasEnv = (plan: Versions): boolean => envIn(codeUsersOf(plan)).length > 0;

/** Whether a value is part of the `variant`'s name, as in `MODE=gossipsub`. The user has chosen that label, so it stays. */
const isLabel = ({ name, value }: KnownSecret, variant: string): boolean =>
  `${variant},`.includes(`${name}=${value},`);

/** The `env` of all versions of a scenario. Only the control API knows the values of `secrets`. */
export function secretsOfPlan(plan: Versions, variant = ''): KnownSecrets {
  const known = new KnownSecrets();
  for (const secret of envIn(codeUsersOf(plan))) if (!isLabel(secret, variant)) known.add(secret);
  return known;
}

/** The JSON of a part of a scenario, with a placeholder for each value of an `env`. */
export function jsonWithoutEnv(fields: unknown): string {
  const hidden = ([name, value]: [string, unknown]) => [name, value === null ? null : placeholderOf(name)];
  return JSON.stringify(fields, (key, value) =>
    key === 'env' && value ? Object.fromEntries(Object.entries(value).map(hidden)) : value,
  );
}
