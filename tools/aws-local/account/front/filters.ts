/**
 * EC2 list filters. A resource must match at least one value of every filter. `*` and `?` are wildcards.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Filter.html
 */
import { Ec2Error } from './query-protocol.ts';
import type { Filters, Tag } from './requests.ts';

/** A resource's values by filter name. */
export type Filterable = Readonly<Record<string, string | readonly string[] | undefined>>;

const MAX_VALUES = 200;

/** The limit applies to all filters of a request together. */
export function checkFilters(filters: Filters): void {
  if (filters.flatMap(({ Value }) => Value).length <= MAX_VALUES) return;
  throw new Ec2Error(
    'FilterLimitExceeded',
    `The maximum number of filter values specified on a single call is ${MAX_VALUES}`,
  );
}

export function matches(filters: Filters, tags: readonly Tag[], fields: Filterable): boolean {
  return filters.every(({ Name, Value }) => {
    const have = valuesOf(Name, tags, fields);
    return Value.some((wanted) =>
      have.some((each) => each === wanted || (/[*?]/.test(wanted) && like(wanted).test(each))),
    );
  });
}

function valuesOf(name: string, tags: readonly Tag[], fields: Filterable): readonly string[] {
  if (name === 'tag-key') return tags.map(({ Key }) => Key);
  if (name.startsWith('tag:'))
    return tags.filter(({ Key }) => Key === name.slice(4)).map(({ Value }) => Value);
  if (!(name in fields)) throw new Ec2Error('InvalidParameterValue', `The filter '${name}' is invalid`);
  return [fields[name] ?? []].flat();
}

function like(pattern: string): RegExp {
  const source = pattern
    .replace(/[.+^${}()|[\]\\]/g, '\\$&')
    .replaceAll('*', '.*')
    .replaceAll('?', '.');
  return new RegExp(`^${source}$`, 's');
}
