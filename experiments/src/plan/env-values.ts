/** A group's `env` often holds passwords. Results that are written to be shared must not have its values. */
import { codeUsersOf } from '@skep/contract';
import { HiddenValues, placeholderOf } from '@skep/contract/cluster/hidden-values';

type Versions = Parameters<typeof codeUsersOf>[0];

export const ENV_NOTE =
  'This report leaves out the values of env. The saved scenario, the logs and the data of the nodes may have them, so keep those private.';

const entriesOf = (plan: Versions) => codeUsersOf(plan).flatMap(({ env = {} }) => Object.entries(env));

export const hasEnv = (plan: Versions): boolean => entriesOf(plan).length > 0;

/** Replaces the values of `env` in all versions of a scenario by the names of their variables. */
export class EnvValues extends HiddenValues {
  /** A value that is part of the `variant`'s name, as in `MODE=gossipsub`, is a label that the user has chosen. It stays. */
  constructor(plan: Versions, variant = '') {
    super();
    for (const [name, value] of entriesOf(plan))
      if (!`${variant},`.includes(`${name}=${value},`)) this.addEnv(name, String(value));
  }
}

/** The JSON of a part of a scenario, with a placeholder for each value of an `env`. */
export function jsonWithoutEnv(fields: unknown): string {
  const hidden = ([name, value]: [string, unknown]) => [name, value === null ? null : placeholderOf(name)];
  return JSON.stringify(fields, (key, value) =>
    key === 'env' && value ? Object.fromEntries(Object.entries(value).map(hidden)) : value,
  );
}
