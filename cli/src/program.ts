/** The list of commands. To start quickly, `skep` loads only the module of the requested command. */

import { version } from '@skep/host/version';
import { Command } from 'commander';
import type { Perform } from './basics/context.ts';
import { EXIT_CODE_HELP } from './basics/exit-codes.ts';
import { withNpx } from './basics/terminal/output.ts';

type Loader = () => Promise<(perform: Perform) => Command>;

/** In the order of the help text. */
const groups: Readonly<Record<string, Readonly<Record<string, Loader>>>> = {
  'Clusters:': {
    demo: async () => (await import('./commands/cluster/demo.ts')).demoCommand,
    playground: async () => (await import('./commands/cluster/playground.ts')).playgroundCommand,
    up: async () => (await import('./commands/cluster/up.ts')).upCommand,
    down: async () => (await import('./commands/cluster/down.ts')).downCommand,
    disks: async () => (await import('./commands/cluster/disks.ts')).disksCommand,
    share: async () => (await import('./commands/cluster/share.ts')).shareCommand,
    fetch: async () => (await import('./commands/cluster/fetch.ts')).fetchCommand,
    status: async () => (await import('./commands/cluster/status.ts')).statusCommand,
    nodes: async () => (await import('./commands/cluster/nodes.ts')).nodesCommand,
    update: async () => (await import('./commands/cluster/update.ts')).updateCommand,
    kill: async () => (await import('./commands/cluster/kill.ts')).killCommand,
    fault: async () => (await import('./commands/cluster/fault.ts')).faultCommand,
    logs: async () => (await import('./commands/cluster/logs.ts')).logsCommand,
    exec: async () => (await import('./commands/cluster/exec.ts')).execCommand,
    cp: async () => (await import('./commands/cluster/cp.ts')).cpCommand,
    'port-forward': async () => (await import('./commands/cluster/port-forward.ts')).portForwardCommand,
    events: async () => (await import('./commands/cluster/events.ts')).eventsCommand,
    aws: async () => (await import('./commands/aws/aws.ts')).awsCommand,
  },
  'Experiments:': {
    run: async () => (await import('./commands/study/run.ts')).runCommand,
    hunt: async () => (await import('./commands/study/hunt.ts')).huntCommand,
    new: async () => (await import('./commands/study/new.ts')).newCommand,
    study: async () => (await import('./commands/study/study.ts')).studyCommand,
  },
  'BitTorrent, without a cluster:': {
    async torrent() {
      const { torrentCommand } = await import('./commands/torrent/torrent.ts');
      // `skep get` imports that module too, and must not load the code of these subcommands.
      const { checkCommand } = await import('./commands/torrent/check.ts');
      const { blockCommand } = await import('./commands/cluster/block.ts');
      const { searchCommand } = await import('./commands/cluster/search.ts');
      return (perform) =>
        torrentCommand(perform)
          .addCommand(searchCommand(perform))
          .addCommand(blockCommand(perform))
          .addCommand(checkCommand(perform));
    },
    seed: async () => (await import('./commands/torrent/seed.ts')).seedCommand,
    get: async () => (await import('./commands/torrent/get.ts')).getCommand,
    ui: async () => (await import('./commands/torrent/ui.ts')).uiCommand,
  },
  'This computer:': {
    doctor: async () => (await import('./commands/doctor.ts')).doctorCommand,
    container: async () => (await import('./commands/container.ts')).containerCommand,
    service: async () => (await import('./commands/service.ts')).serviceCommand,
  },
};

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
  const [first = ''] = args;
  const isKnown = Object.values(groups).some((loaders) => Object.hasOwn(loaders, first));
  const isWanted = (name: string) => (isKnown ? name === first : !['--version', '-V'].includes(first));
  for (const [heading, loaders] of Object.entries(groups)) {
    const wanted = Object.entries(loaders).filter(([name]) => isWanted(name));
    const makers = await Promise.all(wanted.map(([, load]) => load()));
    for (const make of makers) program.addCommand(make(perform).helpGroup(heading));
  }
  prepare(program);
  if (!isKnown) suggestSubcommands(program, first);
  return program;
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
