/**
 * `npm run docs`: rewrites the generated sections of docs/reference, and each copy of Skep's version. It
 * keeps all other text.
 */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Abilities,
  ClusterFile,
  changeTable,
  type Endpoint,
  type EndpointName,
  endpoints,
  eventTables,
  type FieldChange,
  fileField,
  fixedShapes,
  type Metric,
  NodeSelector,
  ProblemCode,
  type Rule,
  runMetrics,
  runnerAbilities,
  Scenario,
  sampledMetrics,
  scenarioJsonSchema,
  supportTable,
} from '@skep/contract';
import { problemType } from '@skep/contract/api/problem-types';
import { ownProblems } from '@skep/contract/openapi/problems';
import { tagOf, tags } from '@skep/contract/openapi/tags';
import type { Command } from 'commander';
import * as z from 'zod';
import { EXIT_CODE_HELP } from '../cli/src/basics/exit-codes.ts';
import { createProgram } from '../cli/src/program.ts';
import { filesWithVersion } from './versions.ts';

type Schema = z.core.JSONSchema.JSONSchema;

const WIDTH = 110;
const code = (text: unknown) => `\`${text}\``;
const codeBlock = (text: string) => `\`\`\`text\n${text.trim()}\n\`\`\``;

function wrap(text: string, firstIndent = ''): string {
  const line = new RegExp(`\\S.{0,${WIDTH - firstIndent.length - 1}}(?= |$)|\\S+`, 'g');
  return firstIndent + text.match(line)!.join(`\n${' '.repeat(firstIndent.length)}`);
}

/** The name and the help text of each command below `parent`. */
function helpTexts(parent: Command, prefix: string): { name: string; help: string }[] {
  return parent.commands.flatMap((command) => {
    const name = `${prefix} ${command.name()}`;
    const chunks: string[] = [];
    command.configureOutput({ writeOut: (text) => chunks.push(text), getOutHelpWidth: () => WIDTH });
    command.outputHelp();
    return [{ name, help: chunks.join('') }, ...helpTexts(command, name)];
  });
}

/** An option in a help text: its flags, and its description over one or more lines. */
const OPTION = /^ {2}(-\S+(?: \S+)*) {2,}(.*(?:\n {6,}.*)*)\n/gm;
const MIN_COMMON = 4;
/** The list of subcommands in a help text. The page omits it, because each subcommand has its own section. */
const SUBCOMMANDS = /^Commands:\n(?: .*\n)+\n*/m;
/** The usage of a command without arguments. The page omits it, because it only repeats the heading. */
const PLAIN_USAGE = /^Usage: [a-z -]+ \[options\](?: \[command\])?\n/;
const CONSECUTIVE_OPTIONS = new RegExp(`(?:${OPTION.source})+`, 'gm');
const MIN_REPEATED = 3;

const itemOf = (flags: string, description: string) => `${code(flags)}: ${description.replace(/\s+/g, ' ')}`;

/**
 * Replaces a series of options with their names, if one earlier command has described them all in the same words.
 * `describedBy` has the first command of each option, and this function adds the new options to it.
 */
function referToEarlier(name: string, help: string, describedBy: Map<string, string>): string {
  return help.replace(CONSECUTIVE_OPTIONS, (block) => {
    const series: { command: string; flags: string[]; text: string }[] = [];
    for (const [text, flags, description] of block.matchAll(OPTION)) {
      const item = itemOf(flags!, description!);
      if (!describedBy.has(item)) describedBy.set(item, name);
      const command = describedBy.get(item)!;
      if (series.at(-1)?.command !== command) series.push({ command, flags: [], text: '' });
      series.at(-1)!.flags.push(/--\S+/.exec(flags!)![0]);
      series.at(-1)!.text += text;
    }
    const texts = series.map(({ command, flags, text }) => {
      if (command === name || flags.length < MIN_REPEATED) return text;
      return `${wrap(`As in ${command}: ${flags.join(', ')}`, '  ')}\n`;
    });
    return texts.join('');
  });
}

/** Describes an option once if many commands have it. Each command then only names it. */
function commandSections(program: Command): string {
  const commands = helpTexts(program, 'skep');
  const all = commands.flatMap(({ help }) => [...help.matchAll(OPTION)].map(([, a, b]) => itemOf(a!, b!)));
  const common = new Set(all.filter((item) => all.filter((each) => each === item).length >= MIN_COMMON));
  const describedBy = new Map<string, string>();
  const sections = commands.map(({ name, help }) => {
    const names: string[] = [];
    const own = help.replace(OPTION, (option, flags: string, description: string) => {
      if (!common.has(itemOf(flags, description))) return option;
      if (!/--help|--json/.test(flags)) names.push(code(/--\S+/.exec(flags)));
      return '';
    });
    const short = referToEarlier(name, own, describedBy).replace(SUBCOMMANDS, '').replace(PLAIN_USAGE, '');
    const text = `### ${name}\n\n${codeBlock(short.replace(/\nOptions:\n(?! )/, ''))}`;
    return names.length === 0 ? text : `${text}\n\n[Common options](#common-options): ${names.join(', ')}`;
  });
  const withoutJson = commands.filter(({ help }) => !/^ {2}--json|^Commands:/m.test(help));
  const exceptions = withoutJson.map(({ name }) => code(name)).join(', ');
  const introduction = wrap(
    `All commands take \`--json\`, except ${exceptions}. Each lists its other common options.`,
  );
  const list = [...common].map((item) => wrap(item, '- ')).join('\n');
  return ['### Common options', introduction, list, ...sections].join('\n\n');
}

function endpointItem(name: EndpointName): string {
  const { method, path, access, adminSwitch, summary, query, body, status }: Endpoint = endpoints[name];
  const usualAccess = method === 'GET' ? 'viewer' : 'admin';
  const facts = access === usualAccess ? [] : [`Access: ${access}.`];
  if (adminSwitch) facts.push(`Only an admin may set ${code(adminSwitch)}.`);
  if (query) facts.push(`Query: ${Object.keys(query.shape).map(code).join(', ')}.`);
  const bodyName = typeof body === 'string' ? body : body?.meta()?.id;
  if (bodyName) facts.push(`Body: ${code(bodyName)}.`);
  if (status !== 200) facts.push(`Status: ${status}.`);
  const errors = ownProblems[name].map(code);
  if (errors.length > 0) facts.push(`Errors: ${errors.toSorted().join(', ')}.`);
  const lines = [`- **${code(`${method} ${path}`)}**`, wrap(summary, '  ')];
  if (facts.length > 0) lines.push(wrap(facts.join(' '), '  '));
  return lines.join('\\\n');
}

function errorCodes(): string {
  const byStatus = Map.groupBy(ProblemCode.options, (problem) => problemType(problem).status);
  const items = [...byStatus].map(([status, codes]) =>
    wrap(`${status}: ${codes.map(code).join(', ')}`, '- '),
  );
  return items.toSorted().join('\n');
}

function metricList(metrics: Readonly<Record<string, Metric>>): string {
  const items = Object.entries(metrics).map(([name, { unit, better, description }]) =>
    wrap(
      `${code(name)} (${unit}${better === 'neither' ? '' : `; ${better} is better`}): ${description}`,
      '- ',
    ),
  );
  return items.join('\n');
}

function eventList(table: Readonly<Record<string, z.ZodType>>): string {
  const items = Object.entries(table).map(([kind, data]) => {
    const { properties = {}, required = [] } = z.toJSONSchema(data);
    const fields = Object.keys(properties).map((name) => code(required.includes(name) ? name : `${name}?`));
    return wrap(
      `**${code(kind)}**${fields.length > 0 ? ` (${fields.join(', ')})` : ''}: ${data.description}`,
      '- ',
    );
  });
  return items.join('\n');
}

const runnerFacts: Record<string, { node: string; tested: string }> = {
  sim: { node: 'simulated', tested: 'against real runs' },
  process: { node: 'a process', tested: 'on Debian 12' },
  docker: { node: 'a container', tested: 'on Docker 20.10 and 28' },
  kubernetes: { node: 'a pod', tested: 'on a cluster of two nodes' },
  aws: { node: 'an EC2 instance', tested: 'only against emulators' },
};

/** The fields that have such a rule in `supportTable`, by their names in files. */
function fieldsWith(isWanted: (rule: Rule) => boolean): string {
  const fields = supportTable.flatMap(([object, names, ...rules]) =>
    rules.some(isWanted)
      ? names.split(' ').map((name) => `${object.split('.').at(-1)}.${fileField(name).name}`)
      : [],
  );
  return fields.map((field) => code(field.replace(/^(cluster)?\./, ''))).join(', ');
}

const allRules = supportTable.flatMap(([, , ...rules]) => rules);

function refusedFields(): string {
  const clusters = new Set(allRules.flatMap(({ cluster }) => cluster ?? []));
  const item = (kind: string) => `A cluster ${kind}: ${fieldsWith(({ cluster }) => cluster === kind)}`;
  return [...clusters].map((kind) => wrap(item(kind), '- ')).join('\n');
}

function describeChange(change: FieldChange): string {
  if (change.effect === 'refuse') return `**Refused.** ${change.reason}`;
  if (change.effect === 'restart') return '**Restarts the programs in turn.** They keep their machines.';
  if (change.effect === 'grow')
    return '**Grows the disks on AWS and Kubernetes,** and replaces their machines in turn. A smaller size affects only new disks.';
  if (change.effect === 'open')
    return '**Applies new ports and sources at once.** Adding or removing this field, or `elasticIps` in a group, replaces the machines in turn.';
  if (change.effect === 'replace')
    return `**Replaces the machines${change.nodes ? ` of ${change.nodes}` : ''} in turn.**`;
  return change.effect === 'resize' ? '**Adds or removes nodes.**' : '**Applies at once.**';
}

function specChangeList(): string {
  const prefixes = { cluster: '', placement: 'placement.', group: 'groups.NAME.' };
  const rows = Object.entries(changeTable).flatMap(([object, changes]) =>
    Object.entries(changes).map(([field, change]) => ({
      name: code(prefixes[object as keyof typeof prefixes] + fileField(field).name),
      text: describeChange(change),
    })),
  );
  const items = [...Map.groupBy(rows, ({ text }) => text)].map(
    ([text, fields]) => `${text} Fields: ${fields.map(({ name }) => name).join(', ')}`,
  );
  const isRefusal = (item: string) => Number(item.startsWith('**Refused'));
  const sorted = items.sort((one, other) => isRefusal(one) - isRefusal(other));
  return [...sorted, ...Object.values(fixedShapes).map(describeChange)]
    .map((item) => wrap(item, '- '))
    .join('\n');
}

function runnerTable(): string {
  const yesIf = (isAble: unknown) => (isAble ? 'yes' : 'no');
  const rows: { [A in keyof Abilities]: [label: string, cell?: (abilities: Abilities) => string] } = {
    maxStrategyLength: [
      '[Strategies](strategies.md)',
      ({ maxStrategyLength: max }) => (max ? `up to ${max.toLocaleString('en')} characters` : 'yes'),
    ],
    runsPrograms: ['[Programs](programs.md), other clients and test scripts'],
    runsImages: ['Your own images'],
    readsImages: ['An `image` without a `command`'],
    pullsImages: [
      '[Updates](../how-to/update-a-cluster.md#a-new-image-or-new-files) to a new image that keep the machines',
    ],
    losesDisks: ['Restarts that keep the disk of a BitTorrent node', ({ losesDisks }) => yesIf(!losesDisks)],
    hasVolumes: ['[Disks](../how-to/keep-data.md) of programs that have a fixed size'],
    hasExtraAddresses: ['[Attackers](../how-to/use-reputation.md#identities) with many addresses'],
    simulates: ['The policy `eigentrust`, and power cuts for BitTorrent nodes'],
    cutsPower: ['[Power cuts](programs.md#power-cuts) and [full disks](programs.md#full-disks) for programs'],
    spareNetwork: ['[New addresses](programs.md#new-addresses) for programs'],
    hasLan: [
      '[Multicast and broadcast](programs.md#the-local-network) between programs',
      ({ hasLan, runsPrograms }) => (runsPrograms && !hasLan ? 'as its network allows' : yesIf(hasLan)),
    ],
    captures: ['[Packet captures](../how-to/look-inside-a-node.md#capture-packets)'],
    switchesUsers: ['Another user for a program'],
    placesMachines: ['Instance types and zones'],
    hasIamRoles: ['[An IAM role](../how-to/control-access.md#let-programs-call-aws) for a group of a stack'],
    hasServiceAccounts: [
      '[A service account](../how-to/control-access.md#use-a-service-account-on-eks) for a group',
    ],
  };
  const unlisted = allRules.find(({ ability }) => ability && !rows[ability]);
  if (unlisted) throw new Error(`The table of runners has no row for ${unlisted.ability}. Add one.`);
  const row = (label: string, cell: (runner: string) => string, fields = '') =>
    `| ${[label, ...Object.keys(runnerAbilities).map(cell), fields].join(' | ')} |`;
  return [
    row('Runner', code, 'Fields'),
    row('---', () => '---', '---'),
    row('A node is', (runner) => runnerFacts[runner]!.node),
    ...Object.entries(rows).map(([ability, [label, cell]]) =>
      row(
        label,
        (runner) => {
          const abilities = runnerAbilities[runner]!;
          return cell?.(abilities) ?? yesIf(abilities[ability as keyof Abilities]);
        },
        fieldsWith((rule) => rule.ability === ability),
      ),
    ),
    row('**Tested**', (runner) => runnerFacts[runner]!.tested),
  ].join('\n');
}

const below = (path: string, names: string) => names.split(' ').map((name) => `${path}.${name}`);

/** The fields of a scenario that have their own section in scenario.md. The path of a kind of fault ends with that kind. */
const programFields = [
  ...below('cluster.groups', 'command image build files env user after ready stopGracePeriod scrape metrics'),
  ...below('cluster.groups', 'minReady disk secrets iamRole serviceAccount maxUnavailable'),
  ...below('cluster', 'powerCuts'),
  'network.topology',
  ...below('timeline.fault', 'stop move reset custom'),
  ...['timeline.update', 'update', 'rollback', 'workload', 'messages', 'waitFor'],
];
const bitTorrentFields = [
  ...below(
    'cluster',
    'bootstrap index strategy reputation seedFor lease watchdog maxUnavailable upload download',
  ),
  ...below('cluster.groups', 'strategy params upload client attack identities subnets'),
  ...['content', 'timeline.fault.clock', 'timeline.addContent'],
  ...below('timeline.churn', 'abortAfter seedFor'),
  ...below('expect', 'downloads healed lastFinisher invariants'),
  ...['sim', 'sources'],
];

function scenarioSections(): Record<string, string> {
  const { main, separate } = fieldList(Scenario, [...programFields, ...bitTorrentFields]);
  const listOf = (paths: string[]) => {
    const unknown = paths.find((path) => !separate.has(path));
    if (unknown !== undefined)
      throw new Error(`A scenario has no field ${unknown}. Remove it from tools/docs.ts.`);
    return paths.map((path) => separate.get(path)).join('\n');
  };
  return {
    scenario: main,
    'program-fields': listOf(programFields),
    'bittorrent-fields': listOf(bitTorrentFields),
  };
}

/** A nested list of the fields of a schema. Each field in `apart` gets a list of its own instead, under its full path. */
function fieldList(type: z.ZodType, apart: readonly string[]) {
  const root = z.toJSONSchema(type, { io: 'input' });
  const separate = new Map<string, string>();
  /** The name of the first field with each list of subfields. */
  const firstWith = new Map<string, string>();

  function resolve({ $ref, ...schema }: Schema): Schema {
    return $ref === undefined ? schema : { ...resolve(root.$defs![$ref.split('/').at(-1)!]!), ...schema };
  }

  function children(schema: Schema, indent: string, parent: string[]): string[] {
    const { properties, required, anyOf = [], oneOf = [], items, additionalProperties } = resolve(schema);
    if (properties === undefined && typeof additionalProperties === 'object') {
      const entries = children(additionalProperties, `${indent}  `, parent);
      return entries.length === 0 ? [] : [`${indent}- Each entry has:`, ...entries];
    }
    if (properties === undefined) {
      // A field is not required if another form of the value can omit it.
      const forms = anyOf.map((form) => ({ ...form, required: [] }));
      return [...forms, ...oneOf, ...(items ? [items as Schema] : [])].flatMap((part) =>
        children(part, indent, parent),
      );
    }
    // Node selectors occur in every fault, so scenario.md explains them once.
    if (['some', 'highest', 'lowest'].some((key) => key in properties)) return [];
    const kind = properties.kind && resolve(properties.kind as Schema);
    const ofKind = kind ? [...parent, String(kind.const)] : parent;
    if (kind && indent !== '' && apart.includes(ofKind.join('.'))) {
      separate.set(ofKind.join('.'), children(schema, '', parent).join('\n'));
      return [];
    }
    return Object.entries(properties).flatMap(([key, property]) => {
      const path = [...ofKind, key];
      const field = resolve(property as Schema);
      if (key === 'kind') {
        const owner = indent === '' ? `${code(parent.join('.'))} with ` : '';
        return wrap(`${owner}**${code(`kind: ${field.const}`)}**: ${field.description}`, `${indent}- `);
      }
      const about = { field, path, isRequired: required?.includes(key) };
      if (!apart.includes(path.join('.'))) return item(key, kind ? `${indent}  ` : indent, about);
      separate.set(path.join('.'), item(path.join('.'), '', about).join('\n'));
      return [];
    });
  }

  function item(
    name: string,
    indent: string,
    { field, path, isRequired }: { field: Schema; path: string[]; isRequired?: boolean | undefined },
  ): string[] {
    const description = field.description?.replace(` ${NodeSelector.description}`, '');
    const facts = [isRequired && 'required', ...constraints(field)].filter(Boolean).join('; ');
    const text = `${code(name)}${facts && ` (${facts})`}${description ? `: ${description}` : ''}`;
    const subfields = children(field, `${indent}  `, path);
    const words = subfields.join(' ').replace('- Each entry has:', '').replace(/\s+/g, ' ').trim();
    const first = firstWith.get(words);
    if (first !== undefined) return [wrap(`${text} It uses the fields of ${code(first)}.`, `${indent}- `)];
    if (words !== '') firstWith.set(words, name);
    return [wrap(text, `${indent}- `), ...subfields];
  }

  return { main: children(root, '', []).join('\n'), separate };
}

function scenarioClusterFields(): string[] {
  const { cluster } = z.toJSONSchema(Scenario, { io: 'input' }).properties!;
  return Object.keys((cluster as Schema).properties!);
}

function constraints({ type, enum: choices, minimum, maximum, default: fallback }: Schema): string[] {
  const facts = type === 'array' ? ['list'] : [];
  if (choices) facts.push(choices.map(code).join(', '));
  if (minimum !== undefined) {
    const isBounded = maximum !== undefined && maximum < Number.MAX_SAFE_INTEGER;
    facts.push(isBounded ? `${minimum} to ${maximum}` : `at least ${minimum}`);
  }
  if (fallback !== undefined && typeof fallback !== 'object') facts.push(`default ${fallback}`);
  return facts;
}

function endpointSection({ name, description }: (typeof tags)[number]): string {
  const tagged = (Object.keys(endpoints) as EndpointName[]).filter((each) => tagOf(each) === name);
  return `### ${name}\n\n${description}\n\n${tagged.map(endpointItem).join('\n')}`;
}

/** Returns the up-to-date text of each reference page, by path. */
export async function renderReference(): Promise<Map<string, string>> {
  const program = await createProgram(async () => undefined, []);
  const sections: Record<string, string> = {
    commands: commandSections(program),
    'exit-status': codeBlock(EXIT_CODE_HELP),
    endpoints: tags.map(endpointSection).join('\n\n'),
    'error-codes': errorCodes(),
    'sampled-metrics': metricList(sampledMetrics),
    'run-metrics': metricList(runMetrics),
    runners: runnerTable(),
    'refused-fields': refusedFields(),
    'cluster-spec': fieldList(ClusterFile, ['network', 'setup', 'sources', ...scenarioClusterFields()]).main,
    'spec-changes': specChangeList(),
    ...scenarioSections(),
    ...Object.fromEntries(Object.entries(eventTables).map(([name, table]) => [name, eventList(table)])),
  };
  const fill = (_: string, start: string, name: string) => {
    if (sections[name] === undefined) throw new Error(`Unknown generated section: ${name}`);
    return `${start}\n\n${sections[name]}\n\n`;
  };
  const marked = /(<!-- generated by npm run docs: (\S+) -->).*?(?=<!-- end -->)/gs;
  const folder = join(import.meta.dirname, '../docs/reference');
  const paths = readdirSync(folder)
    .filter((name) => name.endsWith('.md'))
    .map((name) => join(folder, name));
  const pages = new Map(paths.map((path) => [path, readFileSync(path, 'utf8').replace(marked, fill)]));
  return pages.set(
    join(folder, 'scenario.schema.json'),
    `${JSON.stringify(scenarioJsonSchema(), undefined, 2)}\n`,
  );
}

if (import.meta.main) {
  for (const [path, text] of await renderReference()) writeFileSync(path, text);
  for (const [path, text] of filesWithVersion()) writeFileSync(join(import.meta.dirname, '..', path), text);
}
