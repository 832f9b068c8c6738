/** Assembles the command line. To start quickly, `skep` loads only the module of the requested command. */

import { version } from '@skep/host/version';
import { Command } from 'commander';
import type { Perform } from './basics/context.ts';
import { EXIT_CODE_HELP } from './basics/exit-codes.ts';
import { withNpx } from './basics/terminal/output.ts';
import { type CommandEntry, commandGroups } from './command-list.ts';

/**
 * Creates the program for `process.argv.slice(2)`. Its `parseAsync` throws `CommanderError` for usage errors
 * and after --help.
 */
export async function createProgram(perform: Perform, args: readonly string[]): Promise<Command> {
  const program = new Command('skep')
    .description('Deploy a peer-to-peer system, break it, and measure it')
    .version(version)
    // Without this, `skep nodes` would consume the --json of `skep nodes add --json`.
    .enablePositionalOptions()
    .addHelpText('after', EXIT_CODE_HELP);
  const [first = '', ...words] = args;
  const entries = Object.entries(commandGroups).flatMap(([heading, group]) =>
    Object.entries(group).map(([name, entry]) => ({ ...entry, name, heading })),
  );
  const named = entries.find(({ name }) => name === first);
  const add = (command: Command, { description, heading }: (typeof entries)[number]) =>
    program.addCommand(command.description(description).helpGroup(heading));
  if (named !== undefined) {
    add(await loadCommand(named, perform, words), named);
  } else if (['--help', '-h', 'help'].includes(first) && words.length === 0) {
    for (const entry of entries) add(placeholderOf(entry.name, entry.usage), entry);
  } else if (!['--version', '-V'].includes(first)) {
    for (const entry of entries) add(await loadCommand(entry, perform), entry);
  }
  prepare(program);
  if (named === undefined) suggestSubcommands(program, first);
  return program;
}

/** Leaves out the subcommands if `words`, which follow the command's name, do not need them. */
async function loadCommand(
  entry: CommandEntry,
  perform: Perform,
  words?: readonly string[],
): Promise<Command> {
  const command = (await entry.load())(perform);
  if (words !== undefined && areOwnOptions(words, command)) return command;
  for (const make of (await entry.loadSubcommands?.()) ?? []) command.addCommand(make(perform));
  return command;
}

/** Whether the words are only options of the command, and their values. `--help` does not count as one. */
function areOwnOptions([word, ...rest]: readonly string[], command: Command): boolean {
  if (word === undefined) return true;
  const option = command.options.find(({ short, long }) => word === short || word === long);
  return option !== undefined && areOwnOptions(option.required ? rest.slice(1) : rest, command);
}

/** A command that only has a line in the help. Commander prints `[options]` like an argument. */
function placeholderOf(name: string, usage: string | undefined): Command {
  const command = new Command(name);
  return usage === undefined ? command : command.arguments(usage);
}

/** Makes the error for `skep deploy` point to `skep aws deploy`. Commander suggests only top-level commands. */
function suggestSubcommands(program: Command, name: string): void {
  const parents = program.commands.filter(({ commands }) => commands.some((each) => each.name() === name));
  if (parents.length === 0) return;
  const choices = parents.map((parent) => `\`skep ${parent.name()} ${name}\``);
  program.showSuggestionAfterError(false).showHelpAfterError(`(Did you mean ${choices.join(' or ')}?)`);
}

/** Applies the settings recursively, because commands added with `addCommand` do not inherit them. */
function prepare(command: Command): void {
  command.exitOverride().showHelpAfterError('(use --help for usage)').allowExcessArguments(false);
  command.configureOutput({
    writeOut: (text) => process.stdout.write(withNpx(text, process.env)),
    writeErr: (text) => process.stderr.write(withNpx(text, process.env)),
    outputError: (text, write) => write(text.replace(/^error: /, 'skep: ')),
  });
  if (command.parent !== null) command.hook('preSubcommand', passOptions);
  command.commands.forEach(prepare);
}

/** Commander gives a subcommand none of the options before its name. `skep nodes -c lab remove db-1` would then hit another cluster. */
function passOptions(parent: Command, subcommand: Command): void {
  for (const option of parent.options) {
    const key = option.attributeName();
    if (parent.getOptionValueSource(key) !== 'cli') continue;
    if (!subcommand.options.some(({ long }) => long === option.long))
      subcommand.error(`skep: \`${subcommand.name()}\` has no option ${option.long}. Remove it.`);
    subcommand.setOptionValueWithSource(key, parent.getOptionValue(key), 'cli');
  }
}
