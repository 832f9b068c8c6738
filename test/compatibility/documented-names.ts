/** The names that the user docs of a release show. Each has the form `kind name`. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * `root` is a checkout. The reference is generated from the code, so it has all commands, fields, endpoints
 * and events.
 */
export function documentedNames(root: string): string[] {
  const read = (...patterns: string[]) =>
    globSync(patterns, { cwd: root })
      .filter((path) => !path.endsWith('upgrade-skep.md'))
      .map((path) => readFileSync(join(root, path), 'utf8'))
      .join('\n');
  const guides = read('README.md', 'docs/{how-to,reference}/*.md');
  const matches = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name!);
  const boldNames = /^- \*\*`([^`]+)`\*\*/gm;
  const kinds: Record<string, string[]> = {
    command: commandsIn(read('docs/reference/cli.md')),
    field: fieldsIn(JSON.parse(read('docs/reference/scenario.schema.json'))),
    'spec-field': matches(read('docs/reference/cluster-spec.md'), /^ *- `([\w.]+)`[ :]/gm),
    endpoint: matches(read('docs/reference/api.md'), boldNames),
    event: matches(read('docs/reference/events.md'), boldNames),
    variable: matches(guides, /\b(SKEP_[A-Z_]*[A-Z])\b/g),
    metric: [
      ...matches(read('docs/reference/metrics.md'), /^- `(\w+)`/gm),
      ...matches(read('control-api/src/http/prometheus.ts'), /text\.add\(\s*['`](\w+)/g).map(
        (name) => `skep_${name}`,
      ),
    ],
    tag: matches(read('contract/src/aws/lambdas.ts'), /'(skep:[a-z-]+)'/g),
    python: matches(read('bindings/python/src/*/*.py'), /^(?: {4})?(?:async )?(?:def|class) ([a-zA-Z]\w*)/gm),
    construct: constructNamesIn(
      read('infra/lib/index.ts'),
      read('infra/lib/cluster.ts', 'infra/lib/{container-host,network,monitoring}.ts'),
    ),
    setting: matches(guides, /(?:--set|--context|-c) (\w+)=/g).filter((name) =>
      read('infra/lib/deployment-context.ts').includes(`${name}:`),
    ),
  };
  return [
    ...new Set(Object.entries(kinds).flatMap(([kind, names]) => names.map((name) => `${kind} ${name}`))),
  ].sort();
}

/** Each command, alone and with each of its options. */
function commandsIn(reference: string): string[] {
  return reference
    .split(/^### /m)
    .filter((section) => section.startsWith('skep '))
    .flatMap((section) => {
      const command = section.split('\n')[0]!;
      const optionLines =
        section.match(/^ {2}(?:-\S+(?: \S+)*|As in skep .*(?:\n {2}--.*)*)|^\[Common options\].*/gm) ?? [];
      const options = optionLines.join(' ').match(/(?<![\w-])--[a-z][a-z-]*/g) ?? [];
      return [command, ...options.map((option) => `${command} ${option}`)];
    });
}

/** The path of each field of a JSON schema, down to the third level. */
function fieldsIn(root: Record<string, unknown>): string[] {
  function below(schema: unknown, path: string[]): string[] {
    const { $ref, properties = {}, items, additionalProperties, anyOf = [], oneOf = [] } = Object(schema);
    if (typeof schema !== 'object' || path.length === 3) return [];
    const referred = $ref && Object(root.$defs ?? root.definitions)[$ref.split('/').at(-1)];
    return [
      ...[referred, items, additionalProperties, ...anyOf, ...oneOf].flatMap((part) =>
        part ? below(part, path) : [],
      ),
      ...Object.entries(properties).flatMap(([key, field]) => [
        [...path, key].join('.'),
        ...below(field, [...path, key]),
      ]),
    ];
  }
  return below(root, []);
}

/** The exports of the package, and the public members of the main constructs and their properties. */
function constructNamesIn(index: string, sources: string): string[] {
  const exported = (index.match(/\{[^}]*\}/g) ?? []).join(' ').match(/\b[A-Z]\w+/g) ?? [];
  return [...exported, ...(sources.match(/(?<=^ {2}readonly )\w+/gm) ?? [])];
}
