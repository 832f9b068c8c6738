/** `skep demo`, which `npm start` also runs. The steps are in ../../demo/demo.ts. */
import { Command } from 'commander';
import { absolutePath, parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { describeFailure, usageError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { Interrupted } from '../../basics/terminal/interrupts.ts';
import { aborted } from '../../basics/timing.ts';
import { requireContent, sampleFile } from '../../operations/cluster/content.ts';
import { Demo } from '../../operations/demo/demo.ts';
import { type StoryLink, storyLink } from '../../operations/demo/story-link.ts';
import { servePlayground } from '../../operations/playground/playground-server.ts';
import { parseContext } from '../../runners/aws/app-context.ts';
import { withOptionalStack } from '../../runners/aws/flags.ts';
import type { DemoStage, StageFlags } from '../../runners/interface/demo-stage.ts';
import { chosenRunner, withRunnerOptions } from '../../runners/registry.ts';

interface DemoFlags extends StageFlags {
  readonly content?: string;
  readonly exit?: boolean;
}

export function demoCommand(perform: Perform): Command {
  return withOptionalStack(withRunnerOptions(new Command('demo'), 'demo'))
    .option('--content <path>', 'file or folder to share (default: a sample of about 120 MiB)', absolutePath)
    .option(
      '--bootstrap <n>',
      'number of bootstrap nodes; electing a new leader needs at least 3',
      parseInteger(1, 99),
      3,
    )
    .option('--index <n>', 'number of index nodes; 0 skips the search', parseInteger(0, 100), 2)
    .option('--peers <n>', 'number of peers, including one seed', parseInteger(2, 1_000), 5)
    .option('--exit', 'stop the cluster after the demo instead of waiting for Ctrl-C')
    .option('--keep', 'keep the logs on disk')
    .option(
      '--set <key=value>',
      'AWS only: setting of the stack, as for skep aws deploy; repeatable',
      parseContext,
    )
    .option('-y, --yes', 'AWS only: accept the cost without confirmation')
    .option('--json', 'print the result as JSON; progress goes to standard error')
    .addHelpText('after', AWS_HELP)
    .action((flags: DemoFlags) => perform(flags, (context) => demonstrate(context, flags)));
}

const AWS_HELP = `
With --runner aws, the demo deploys a temporary stack and destroys it afterwards.
Add --stack to run it as a separate cluster in an existing deployment.
`;

async function demonstrate(context: Context, flags: DemoFlags): Promise<void> {
  const { host, output, interrupts } = context;
  if (flags.set !== undefined && flags.runner !== 'aws') throw usageError('--set requires --runner aws.');
  const contentPath = requireContent(flags.content ?? sampleFile());
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const note = (text: string) => board.print(text);
  const stage = await chosenRunner('demo', flags).demo(context, { flags, contentPath, note });
  const { session } = stage;
  const signal = AbortSignal.any([interrupts.signal, session.failure]);
  const link = storyLink(context, stage);
  const demo = new Demo(
    { host, stage, board, link, signal },
    {
      contentPath,
      bootstrap: flags.bootstrap,
      index: flags.index,
      peers: flags.peers,
    },
  );
  let failure: { readonly code: string; readonly message: string } | undefined;
  try {
    await demo.run();
    output.note('');
    output.note(
      'The demo succeeded: every download was verified, and the cluster replaced its failed nodes.',
    );
    if (!flags.exit) await stayUp(context, stage, link, signal);
  } catch (error) {
    board.settle();
    failure = describeFailure(error);
    if (!(error instanceof Interrupted) && !flags.keep)
      output.note(`The logs are in ${await session.saveLogs()}`);
    throw error;
  } finally {
    link.end();
    if (interrupts.signal.aborted)
      output.note('Stopping the cluster. Press Ctrl-C again to skip the graceful shutdown.');
    const kept = flags.keep ? await session.saveLogs() : undefined;
    await session.end(interrupts.hurry);
    if (kept !== undefined) output.note(`The logs are in ${kept}`);
    if (failure === undefined) output.result(demo.result);
    else
      output.result({ ...demo.result, ok: false, error: { code: failure.code, message: failure.message } });
  }
}

/** Waits for Ctrl-C, which counts as success. Rejects if the control API cannot be restarted. */
async function stayUp(
  { host, output, interrupts }: Context,
  { session }: DemoStage,
  link: StoryLink,
  signal: AbortSignal,
): Promise<void> {
  output.note('The cluster keeps running until you press Ctrl-C:');
  for (const line of await link.lines('  dashboard   ')) output.note(line);
  output.note(`  API         ${session.url}`);
  output.note(`  API docs    ${session.url}/docs`);
  output.note(`  playground  ${await servePlayground(host)}`);
  await aborted(signal);
  if (!interrupts.signal.aborted) throw signal.reason;
}
