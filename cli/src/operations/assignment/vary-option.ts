import { VaryParameters } from '@skep/contract';
import { readYaml } from '@skep/contract/yaml/read-yaml';
import { InvalidArgumentError } from 'commander';

/** Parses one --vary: `FIELD=A,B,C` with values in YAML, or a whole map as in a file. */
export function parseVary(text: string, previous: VaryParameters = {}): VaryParameters {
  const [, field, values] = /^([^={]+)=(.*)$/s.exec(text) ?? [];
  const yaml = field === undefined ? text : `${JSON.stringify(field)}: [${values}]`;
  let added: VaryParameters;
  try {
    added = VaryParameters.parse(readYaml(yaml).value);
  } catch {
    throw new InvalidArgumentError('Name a field and its values, as in content.0.seeders=1,2,4.');
  }
  const twice = Object.keys(added).find((key) => Object.hasOwn(previous, key));
  if (twice !== undefined) throw new InvalidArgumentError(`List all values of ${twice} in one --vary.`);
  return { ...previous, ...added };
}
