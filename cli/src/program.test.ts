/** An option means the same in every command. */
import type { Command, Option } from 'commander';
import { beforeAll, expect, it } from 'vitest';
import { createProgram } from './program.ts';

const withSubcommands = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(withSubcommands),
];
let commands: Command[];
let options: Option[];
beforeAll(async () => {
  commands = withSubcommands(await createProgram(async () => {}, []));
  options = commands.flatMap((command) => command.options);
}, 60_000);

/** Returns the keys that have several values. */
function ambiguous(pairs: readonly (readonly [string, string])[]): Record<string, string[]> {
  const groups = [...Map.groupBy(pairs, ([key]) => key)];
  const values = groups.map(
    ([key, group]) => [key, [...new Set(group.map(([, value]) => value))].sort()] as const,
  );
  return Object.fromEntries(values.filter(([, distinct]) => distinct.length > 1));
}

it('gives each letter to one option, and that option has it in every command', { tags: ['slow'] }, () => {
  expect(ambiguous(options.flatMap(({ short, long }) => (short ? [[short, long!]] : [])))).toEqual({});
  expect(ambiguous(options.map(({ short = '', long }) => [long!, short]))).toEqual({});
});

it('lets each option take one kind of value', { tags: ['slow'] }, () => {
  const kinds = options.map(({ long, flags }) => [long!, /<.*>/.exec(flags)?.[0] ?? 'none'] as const);
  expect(ambiguous(kinds)).toEqual({
    // These keep their meaning.
    '--out': ['<dir>', '<file>'],
    '--output': ['<dir>', '<file>'],
    '--tracker': ['<url>', '<urls>'],
    // These are switches only in `skep get` and `skep torrent dht put`, which use the words of BitTorrent.
    '--seed': ['<n>', 'none'],
    '--torrent': ['<file>', 'none'],
  });
});

it('names a cluster only with --cluster', { tags: ['slow'] }, () => {
  const others = commands.flatMap((command) => [
    ...command.registeredArguments,
    ...command.options.filter(({ long }) => long !== '--cluster'),
  ]);
  const namesCluster = /cluster name|name of the cluster|only this cluster/;
  expect(others.map(({ description }) => description).filter((text) => namesCluster.test(text))).toEqual([]);
});

it('shows the same help without loading the commands', { tags: ['slow'] }, async () => {
  const quick = await createProgram(async () => {}, ['--help']);
  expect(quick.helpInformation()).toBe(commands[0]!.helpInformation());
});

/** The options that the command gets. */
async function flagsOf(line: string): Promise<unknown> {
  const args = line.split(' ');
  const seen: unknown[] = [];
  const program = await createProgram(async (flags) => void seen.push(flags), args);
  for (const command of withSubcommands(program)) command.configureOutput({ writeErr: () => {} });
  await program.parseAsync(args, { from: 'user' });
  return seen[0];
}

it.each([
  'nodes -c side --json remove db-1',
  'nodes -c side --json redeployments cancel db-1@2',
  'fault -c side --json list',
  'nodes -c -c -c side --json remove db-1',
])('passes the options before a subcommand on to it: %s', { tags: ['slow'] }, async (line) => {
  expect(await flagsOf(line)).toMatchObject({ cluster: 'side', json: true });
});

it('refuses an option that the subcommand would ignore', { tags: ['slow'] }, async () => {
  await expect(flagsOf('nodes redeployments --steps cancel db-1@2')).rejects.toThrow(
    '`cancel` has no option --steps',
  );
});
