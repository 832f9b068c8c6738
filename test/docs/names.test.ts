/**
 * Each name that the docs tell a user to type must exist. A wrong tag in a backup plan, for example, would select no
 * disk and report no error.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tagKeys } from '@skep/contract';
import { Cluster } from '@skep/infra';
import { Template } from 'aws-cdk-lib/assertions';
import { Alarm } from 'aws-cdk-lib/aws-cloudwatch';
import { Stack } from 'aws-cdk-lib/core';
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { createProgram } from '../../cli/src/program.ts';
import { DeploymentContext } from '../../infra/lib/deployment-context.ts';
import { newApp } from '../../infra/testing/synthesis.ts';
import { allowedImports, TEST_CODE } from '../architecture/import-rules.ts';

const root = join(import.meta.dirname, '../..');
const read = (path: string) => readFileSync(join(root, path), 'utf8');
const find = (patterns: string[]) =>
  globSync(patterns, { cwd: root, exclude: ['**/node_modules', '**/dist'] });

/** The changelog names what is gone. test/compatibility/names.test.ts reads it. */
const pages = find(['{README,SECURITY}.md', 'docs/**/*.md', 'examples/*/README.md']);

/** Without comments, so that only a name which the code uses counts. */
function codeIn(patterns: string[]): string {
  const paths = find(patterns).filter((path) => !path.match(TEST_CODE));
  return paths.map((path) => read(path).replace(/^\s*(\/\*[\s\S]*?\*\/|\/\/.*|#\s.*)/gm, '')).join('\n');
}
const product = codeIn([
  `{${Object.keys(allowedImports)}}/{src,lib,bin}/**/*.{ts,js,py,sh,yml}`,
  'bindings/python/src/**/*.py',
  'charts/**/*.{yaml,tpl}',
  'compose.yaml',
]);
const hasWord = (code: string) => {
  const words = new Set(code.match(/\w+/g));
  return (word: string) => words.has(word);
};

/** Lists the matches of `pattern` in the docs that `exists` rejects, each with its page. The first group of a match is the name. */
function unknown(pattern: RegExp, exists: (name: string) => boolean): string[] {
  const found = pages.flatMap((page) =>
    [...read(page).matchAll(pattern)].map(([, name]) => [page, name!] as const),
  );
  expect(found, `${pattern} finds no name`).not.toEqual([]);
  return [...new Set(found.filter(([, name]) => !exists(name)).map((pair) => pair.join(': ')))];
}

it('the tags and the labels exist', () => {
  const tags: string[] = Object.values(tagKeys);
  // skep:dev, skep:local and skep:clients are images.
  expect(
    unknown(/(?<![\w/-])(skep:(?!dev\b|local\b|clients\b)[a-z][a-z-]*)/g, (name) => tags.includes(name)),
  ).toEqual([]);
  expect(unknown(/[ `](skep\.[a-z-]+)=/g, (name) => product.includes(name))).toEqual([]);
});

it('the variables exist', () => {
  const isUsed = hasWord(product);
  // Each group has variables with its name at the end.
  const withoutGroup = (name: string) => name.replace(/(?<=_PEERS_)\w+$/, '');
  expect(unknown(/\b(SKEP_[A-Z_]*[A-Z])\b/g, (name) => isUsed(withoutGroup(name)))).toEqual([]);
});

it('the metrics for Prometheus exist', () => {
  const code = codeIn(['control-api/src/http/prometheus.ts']);
  const metrics = [...code.matchAll(/text\.add\(\s*['`](\w+)/g)].map(([, name]) => `skep_${name}`);
  // The docs name a family of metrics by its start, as in `skep_lease_*`. The tables of nftables have the same prefix.
  const isFamily = (name: string) => name.endsWith('_') && metrics.some((each) => each.startsWith(name));
  const isTable = hasWord(codeIn(['linux/src/network/*.ts']));
  const exists = (name: string) => metrics.includes(name) || isFamily(name) || isTable(name);
  // skep_swarm is the Python package.
  expect(unknown(/\b(skep_(?!swarm\b)[a-z_]+)/g, exists)).toEqual([]);
});

it('the outputs and the alarms of a stack exist', { tags: ['slow'] }, () => {
  const stack = new Stack(newApp(), 'Skep', { env: { account: '111111111111', region: 'eu-central-1' } });
  new Cluster(stack, 'Nodes', {
    cluster: { bootstrap: 1, peers: 0, public: { from: [] } },
    domain: {
      name: 'skep.example.org',
      certificateArn: 'arn:aws:acm:eu-central-1:111111111111:certificate/1',
    },
  });
  const outputs = Object.keys(Template.fromStack(stack).findOutputs('*'));
  const alarms = stack.node.findAll().flatMap((each) => (each instanceof Alarm ? each.node.id : []));
  expect(unknown(/outputs?\s+`([A-Z]\w+)`/g, (name) => outputs.includes(name))).toEqual([]);
  expect(unknown(/(?<!:)\b([A-Z]\w+Function)\b/g, (name) => outputs.includes(name))).toEqual([]);
  expect(unknown(/alarm\s+`([A-Z]\w+)`/g, (name) => alarms.includes(name))).toEqual([]);
});

it('the settings of a stack exist', () => {
  const keys = Object.keys(DeploymentContext.shape);
  const pattern = /(?:(?:skep aws \w+[^`\n]*?|`)--set|cdk [^`\n]*?-c) (\w+)=/g;
  expect(unknown(pattern, (name) => keys.includes(name) || name === 'KEY')).toEqual([]);
});

/** Whether the subcommands and the options of a line such as `nodes stop db-1 --yes` exist. */
function isCommand(program: Command, line: string): boolean {
  const words = line
    .replace(/'[^']*'|"[^"]*"/g, 'TEXT')
    .trim()
    .split(/\s+/);
  let command = program;
  for (const word of words) {
    const next = command.commands.find((each) => [each.name(), ...each.aliases()].includes(word));
    const isName = /^[a-z-]+$/.test(word) && !word.startsWith('-');
    if (
      next === undefined &&
      isName &&
      command.commands.length > 0 &&
      command.registeredArguments.length === 0
    )
      return false;
    if (next === undefined) break;
    command = next;
  }
  const known = ['--help', '-h', ...command.options.flatMap(({ long, short }) => [long, short])];
  // The words after `--`, or after the node of `skep exec`, belong to another program.
  const rest = words.findIndex((word) => word === '--' || (words[0] === 'exec' && /^[a-z]+-\d+$/.test(word)));
  const own = rest < 0 ? words : words.slice(0, rest);
  return own.flatMap((word) => /^--?[a-z][\w-]*/i.exec(word) ?? []).every((option) => known.includes(option));
}

it('the commands and their options exist', { tags: ['slow'] }, async () => {
  const program = await createProgram(async () => {}, []);
  const pattern = /(?:npx |`|^\$ |^)skep ([a-z][^`\n|&#;>()]*)/gm;
  expect(unknown(pattern, (line) => isCommand(program, line))).toEqual([]);
});

it('the versions of the CDK are those with which Skep is tested', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const tested = ['aws-cdk', 'aws-cdk-lib'].map((name) => `${name}@${dependencies[name]}`);
  expect(unknown(/\b(aws-cdk[a-z-]*@\d+\.[\d.]*\d)/g, (name) => tested.includes(name))).toEqual([]);
});

it('the npm scripts exist', () => {
  const scripts = ['package.json', 'site/package.json'].flatMap((path) =>
    Object.keys(JSON.parse(read(path)).scripts),
  );
  expect(unknown(/npm run (?:-s )?([a-z][\w:-]*\w)/g, (name) => scripts.includes(name))).toEqual([]);
});
