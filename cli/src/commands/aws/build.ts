import { BuildAnswer, type BuildRequest } from '@skep/contract';
import { sleep } from '@skep/host/timing';
import { Command } from 'commander';
import { timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { within } from '../../basics/timing.ts';
import { BuildLog } from '../../runners/aws/build-log.ts';
import { resolveDeployment } from '../../runners/aws/deployment.ts';
import { withStackOptions } from '../../runners/aws/flags.ts';
import type { StackFlags } from '../../runners/interface/flags.ts';

interface BuildFlags extends StackFlags {
  readonly wait?: boolean;
  /** Milliseconds. */
  readonly timeout: number;
}

const EVERY_MS = 2_000;
const INVOCATION_MS = 60_000;

export function buildCommand(perform: Perform): Command {
  return withStackOptions(new Command('build'))
    .description('Build the container image of an AWS deployment, unless it already exists')
    .option('--wait', 'follow the build log until the build finishes')
    .addOption(timeOption('--timeout', 'maximum time to wait for the build', { byDefault: '30m' }))
    .action((flags: BuildFlags) => perform(flags, (context) => build(context, flags)));
}

async function build(context: Context, flags: BuildFlags): Promise<void> {
  const { host, output, interrupts } = context;
  const { account, stack } = await resolveDeployment(context, flags);
  const { BuildFunction, SourceHash } = await account.outputs(stack);
  const ask = () => {
    const request: BuildRequest = { sourceHash: SourceHash, waitMs: 0 };
    return account.invoke(BuildFunction, request, { stack, answer: BuildAnswer, timeoutMs: INVOCATION_MS });
  };
  let answer = await ask();
  if (flags.wait && answer.state === 'building') {
    output.note(`Building ${SourceHash}${answer.buildId === undefined ? '' : ` as ${answer.buildId}`}`);
    const timing = {
      clock: host.clock,
      signal: interrupts.signal,
      timeoutMs: flags.timeout,
      awaited: () => 'the build, which is still running. Check it with `skep aws build`',
    };
    answer = await within(timing, async (signal) => {
      let log: BuildLog | undefined;
      for (let latest = answer; ; latest = await ask()) {
        const { logGroup: group, logStream: stream } = latest;
        if (log === undefined && group !== undefined && stream !== undefined) {
          log = new BuildLog(account, { group, stream });
        }
        for (const line of (await log?.read()) ?? []) output.note(printable(line));
        if (latest.state !== 'building') return latest;
        await sleep(host.clock, EVERY_MS, signal);
      }
    });
  }
  const { state, message } = answer;
  if (state === 'failed') {
    throw new CliError(
      'build-failed',
      exitCodes.failed,
      `The build failed: ${message ?? 'see the build log'}.`,
    );
  }
  if (state === 'built' && message !== undefined) output.note(message);
  output.result({ stack, sourceHash: SourceHash, ...answer });
  output.line(
    state === 'built'
      ? `The image is ${answer.image}`
      : `The build is running${answer.buildId === undefined ? '' : ` as ${answer.buildId}`}. Use --wait to follow its log.`,
  );
}
