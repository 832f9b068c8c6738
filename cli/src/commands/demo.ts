/** `skep demo`, which `npm start` runs: the whole story on this machine, then a cluster to look at. */
import { Command } from 'commander';
import { absolutePath, parseWhole } from '../arguments.ts';
import { parseContext } from '../aws/app-context.ts';
import { withOptionalStack } from '../aws/flags.ts';
import type { Context, Perform } from '../context.ts';
import { requireContent } from '../demo/content.ts';
import { Demo } from '../demo/demo.ts';
import type { Staged, StageFlags } from '../demo/stages.ts';
import { exitCodeHelp } from '../exit-codes.ts';
import { describeFailure } from '../failure.ts';
import { chosenRunner, type RunnerFlags, withRunnerOptions } from '../runners/registry.ts';
import { createBoard } from '../terminal/board.ts';
import { Interrupted } from '../terminal/interrupts.ts';
import { aborted } from '../timing.ts';

interface DemoFlags extends RunnerFlags, StageFlags {
  readonly content?: string;
  readonly exit?: boolean;
}

export function demoCommand(perform: Perform): Command {
  return withOptionalStack(withRunnerOptions(new Command('demo'), 'demo'))
    .description('Stand up a cluster, spread a real file, kill the leader and watch it heal')
    .option('--content <path>', 'file or folder to spread (default: the running Node binary)', absolutePath)
    .option(
      '--bootstrap <n>',
      'bootstrap nodes; from 3 on the others outvote a dead one',
      parseWhole(1, 99),
      3,
    )
    .option('--index <n>', 'index nodes', parseWhole(0, 100), 0)
    .option('--peers <n>', 'peers; the first seeds', parseWhole(2, 1_000), 5)
    .option('--exit', 'end the cluster when the story is told, instead of on Ctrl-C')
    .option('--keep', 'leave the logs on disk')
    .option('--context <key=value>', 'on AWS: as of skep deploy; may be repeated', parseContext)
    .option('-y, --yes', 'on AWS: do not ask whether it may cost')
    .option('--json', 'print one JSON object last, all else to standard error')
    .addHelpText('after', awsHelp + exitCodeHelp)
    .action((flags: DemoFlags) => perform(flags, (context) => demonstrate(context, flags)));
}

const awsHelp = `
With --runner aws and --stack the story plays as a cluster of its own on that deployment; without
--stack a platform is deployed for it, which is destroyed when it ends.
`;

async function demonstrate(context: Context, flags: DemoFlags): Promise<undefined> {
  const { host, output, interrupts } = context;
  const contentPath = requireContent(flags.content ?? process.execPath);
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const note = (text: string) => board.print(text);
  const stage = await chosenRunner('demo', flags).demo(context, { flags, contentPath, note });
  const { session } = stage;
  const signal = AbortSignal.any([interrupts.signal, session.failure]);
  const demo = new Demo(
    { host, stage, board, signal },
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
    output.note('All of it held.');
    if (!flags.exit) await stayUp(context, stage, signal);
    return undefined;
  } catch (error) {
    board.settle();
    failure = describeFailure(error);
    if (!(error instanceof Interrupted) && !flags.keep)
      output.note(`the logs are in ${await session.saveLogs()}`);
    throw error;
  } finally {
    if (interrupts.signal.aborted) output.note('stopping the cluster; Ctrl-C again kills it');
    const kept = flags.keep ? await session.saveLogs() : undefined;
    await session.end(interrupts.hurry);
    if (kept !== undefined) output.note(`the logs are in ${kept}`);
    if (failure === undefined) output.result(demo.result);
    else
      output.result({ ...demo.result, ok: false, error: { code: failure.code, message: failure.message } });
  }
}

/** Until Ctrl-C, which is the good end here; rejects if the control API fails for good. */
async function stayUp(
  { output, interrupts }: Context,
  { session, cluster }: Staged,
  signal: AbortSignal,
): Promise<void> {
  output.note('The cluster stays up until Ctrl-C:');
  output.note(`  live page  ${session.url}/#token=${session.viewerToken}&cluster=${cluster}`);
  output.note(`  API        ${session.url}`);
  output.note(`  documents  ${session.url}/docs`);
  await aborted(signal);
  if (!interrupts.signal.aborted) throw signal.reason;
}
