import { join, parse } from 'node:path';
import { hasGroupWith } from '@skep/contract';
import { shellCommand } from '@skep/experiments/shell-command';
import type { Host } from '@skep/p2p-core';
import { Command, InvalidArgumentError } from 'commander';
import { absolutePath } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { usageError } from '../../basics/failure.ts';
import { builtFile } from '../../basics/programs.ts';
import { rehearsalText, TEST_SECRETS, workloadGroups } from '../../operations/scenario/rehearsal-template.ts';
import { readScenario } from '../../operations/scenario/scenario-file.ts';
import { readSpec } from '../../operations/scenario/spec-file.ts';

const NAME_HELP = 'lower-case letters, digits and dashes';

const STRATEGY = `// A strategy for Skep. Its docs/reference/strategies.md lists everything that you can use here.
// Only editors read this import. Skep runs the file without node_modules.
import type { Strategy, StrategySetup } from '@skep/p2p-core';

// Skep calls this function once for each peer of the group. \`defaults\` has the decisions of textbook BitTorrent.
export default function strategy({ param, record, defaults }: StrategySetup): Strategy {
  // The scenario can set this in \`params\`.
  const randomShare = param('randomShare', 1);
  let picks = 0;

  return {
    // Returns the piece to request from one peer. This example picks at random.
    // \`choice\` has candidates(), started(), suggested(), rarest(), has(index), availability(index),
    // pieceCount, haveCount, isFromSeed, nowMs and random().
    pickPiece(choice) {
      // The report shows this metric for the group.
      record('picks', ++picks);
      if (choice.random() >= randomShare) return defaults.pickPiece(choice);
      // Finish a started piece first, because a peer can pass on only whole pieces.
      const pieces = choice.started().length > 0 ? choice.started() : choice.candidates();
      return pieces[Math.floor(choice.random() * pieces.length)];
    },

    // Add choosePeers(round) or pickRequest(choice) to decide who gets the upload, or onPiece(progress) to measure.
  };
}
`;

const scenarioText = (name: string) => `name: ${name}
question: Does ${name} download faster than textbook BitTorrent?

# The first variant is the baseline, in which the group has no strategy.
vary:
  - name: textbook
  - name: ${name}
    set:
      cluster.groups.mine.strategy: ./${name}.ts
      # cluster.groups.mine.params: { randomShare: 0.5 }
repeats: 5
measure: [mineDownload, othersDownload]

cluster:
  # All peers start from these rules. Remove this line to compete with Skep's own, which are faster.
  strategy: textbook
  bootstrap: 1
  peers: 13
  upload: 256 KiB/s
  groups:
    # The other peers, including the seeder, form the group "others".
    mine: { count: 6 }
network: { latency: 20ms }
content:
  - { name: film.bin, bytes: 4 MiB, pieceSize: 64 KiB }

expect:
  downloads: { within: 5m }
`;

export function newCommand(perform: Perform): Command {
  const subcommand = (name: string, description: string) =>
    new Command(name)
      .description(description)
      .option('--json', 'print the result as JSON')
      .addHelpText('after', '\nIt never overwrites a file.');
  const strategy = subcommand(
    'strategy',
    'Write a working strategy, NAME.ts, and a scenario that compares it with textbook BitTorrent, NAME.yaml',
  )
    .argument('<name>', NAME_HELP, parseName)
    .action((name: string, flags: { json?: boolean }) =>
      perform(flags, async ({ host: { files }, output }) => {
        await writeNew(files, { [`${name}.ts`]: STRATEGY, [`${name}.yaml`]: scenarioText(name) });
        output.line(`Wrote ${name}.ts and ${name}.yaml. Put your idea into ${name}.ts, then run:`);
        output.line(`  skep run ${name}.yaml`);
        output.result({ strategy: absolutePath(`${name}.ts`), scenario: absolutePath(`${name}.yaml`) });
        return exitCodes.ok;
      }),
    );
  const program = subcommand(
    'program',
    'Write a replicated program with a planted bug, NAME.mjs, and a scenario to hunt it, NAME.yaml',
  )
    .argument('[name]', NAME_HELP, parseName, 'replicas')
    .action((name: string, flags: { json?: boolean }) =>
      perform(flags, async ({ host: { files }, output }) => {
        const template = async (file: string) =>
          new TextDecoder().decode(await files.read(builtFile(`templates/${file}`), 2 ** 16));
        await writeNew(files, {
          [`${name}.mjs`]: await template('program.mjs'),
          [`${name}.yaml`]: (await template('program.yaml')).replaceAll('NAME', name),
        });
        output.line(`Wrote ${name}.mjs and ${name}.yaml. The program has one bug. To find it, run:`);
        output.line(`  skep hunt ${name}.yaml`);
        output.result({ program: absolutePath(`${name}.mjs`), scenario: absolutePath(`${name}.yaml`) });
        return exitCodes.ok;
      }),
    );
  const rehearsal = subcommand(
    'rehearsal',
    'Write a scenario that rehearses an update of a cluster file, NAME-rehearsal.yaml, and a copy of that file to edit, NAME-next.yaml',
  )
    .argument('<file>', 'the cluster file that is deployed, NAME.yaml')
    .action((file: string, flags: { json?: boolean }) =>
      perform(flags, (context) => writeRehearsal(context, file)),
    );
  return new Command('new').addCommand(strategy).addCommand(program).addCommand(rehearsal);
}

/** Both new files lie beside the cluster file, so that its relative paths also work in the copy. */
async function writeRehearsal(context: Context, file: string): Promise<void> {
  const { host, output } = context;
  const text = await readScenario(host, file);
  if (/^cluster:/m.test(text))
    throw usageError(
      `${file} is a scenario. Name the cluster file that you deploy, or add \`update\` to this scenario.`,
    );
  const { spec } = await readSpec(context, file);
  if (workloadGroups(spec).length === 0)
    throw usageError(
      `${file} has no nodes that run a program. Name a cluster file in which a group has \`command\`, \`image\` or \`build\`.`,
    );
  const { dir, base, name, ext } = parse(file);
  const nextBase = `${name}-next${ext}`;
  const next = join(dir, nextBase);
  const scenario = join(dir, `${name}-rehearsal.yaml`);
  const texts = { [scenario]: rehearsalText(spec, base, nextBase), [next]: text };
  await writeNew(host.files, texts, 'Rename it, and run this command again.');
  const steps = [
    `In ${next}, make the change that you want to release.`,
    `In ${scenario}, write the commands \`add\` and \`read\`.`,
    ...(hasGroupWith(spec, 'secrets')
      ? [
          `In ${join(dir, TEST_SECRETS)}/, create the secrets that the scenario names. Do not copy the deployed ones.`,
        ]
      : []),
    `Run: ${shellCommand(['skep', 'run', scenario])}`,
  ];
  output.line(`Wrote ${scenario}, and ${next} as a copy of ${file}. Next:`);
  for (const [at, step] of steps.entries()) output.line(`  ${at + 1}. ${step}`);
  output.result({ scenario: absolutePath(scenario), update: absolutePath(next) });
}

/** Writes no file if one of them exists. */
async function writeNew(
  files: Host['files'],
  texts: Record<string, string>,
  advice = 'Choose another name.',
): Promise<void> {
  for (const file of Object.keys(texts)) {
    if (await files.stat(absolutePath(file))) throw usageError(`${file} already exists. ${advice}`);
  }
  for (const [file, text] of Object.entries(texts))
    await files.createExclusive(absolutePath(file), new TextEncoder().encode(text));
}

function parseName(text: string): string {
  if (/^[a-z][a-z0-9-]{0,58}[a-z0-9]$/.test(text) && text !== 'default') return text;
  throw new InvalidArgumentError('Use 2 to 60 lower-case letters, digits and dashes, other than "default".');
}
