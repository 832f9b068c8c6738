/** `skep nodes redeploy` starts, follows and cancels a rolling update. */
import {
  type ApiClient,
  describeProgress,
  describeStop,
  isUpdating,
  MaxUnavailable,
  NodeSelector,
  prefixOf,
  type UpdateView,
} from '@skep/contract';
import { countOf, shortList } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import { type Command, Option } from 'commander';
import type { Context, Perform } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient, usageError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';
import { redeployAdvice } from './live-state.ts';
import { awaitingElection, parseInFileForm, selectNodes } from './selection.ts';

interface RedeployFlags extends ClusterFlags {
  readonly outdated?: true;
  readonly maxUnavailable?: string;
  readonly cancel?: true;
  readonly force?: true;
}

interface Target {
  readonly api: ApiClient;
  readonly cluster: string;
}

const POLL_MS = 500;
/** On AWS, a new control API needs minutes to start. */
const OUTAGE_MS = 600_000;
const REDEPLOY_HELP = `
[nodes] is all, or a selector as in a scenario. Examples:
  skep nodes redeploy --outdated
  skep nodes redeploy peer-1
  skep nodes redeploy peer --max-unavailable 50%
The control API performs the update, so it goes on after Ctrl-C. Repeat the command to follow it again.
`;

export function redeployCommand(perform: Perform): Command {
  return clusterCommand('redeploy', REDEPLOY_HELP)
    .description('Replace machines in a rolling update, and wait until the new ones are healthy')
    .argument('[nodes]', 'all, a slot such as bootstrap-2, a role, a group, leader, seeder or leech')
    .option('--outdated', 'replace the machines that have an old revision')
    .option('--max-unavailable <count>', 'number or share of peers, and of each program, to replace at once')
    .addOption(
      new Option('--cancel', 'cancel the running update, and wait for its open replacements').conflicts(
        'maxUnavailable',
      ),
    )
    .addOption(
      new Option('--force', 'replace the nodes at once and do not wait, even if that loses data').conflicts([
        'outdated',
        'cancel',
        'maxUnavailable',
      ]),
    )
    .action((text: string | undefined, flags: RedeployFlags) =>
      perform(flags, (context) => redeploy(context, text, flags)),
    );
}

async function redeploy(context: Context, text: string | undefined, flags: RedeployFlags): Promise<void> {
  if ([text, flags.outdated, flags.cancel].filter((each) => each !== undefined).length !== 1)
    throw usageError('Name the nodes, or use either --outdated or --cancel. See --help.');
  const nodes = text === undefined ? undefined : parseInFileForm(NodeSelector, text, 'selector');
  const maxUnavailable =
    flags.maxUnavailable === undefined
      ? undefined
      : parseInFileForm(MaxUnavailable, flags.maxUnavailable, 'value of --max-unavailable');
  const target = await connectToCluster(context, flags);
  if (flags.force) return replaceAtOnce(context, target, nodes!);
  const params = { cluster: target.cluster };
  const begun = await (flags.cancel
    ? target.api.cancelUpdate({ params })
    : awaitingElection(context, () => target.api.startUpdate({ params, body: { nodes, maxUnavailable } })));
  if (!isUpdating(begun)) {
    context.output.result(begun);
    context.output.line(`Rolling update ${begun.id} has already ended. Its state is ${begun.state}.`);
    return;
  }
  const update = await follow(context, target, begun).finally(() => {
    if (context.interrupts.signal.aborted)
      context.output.note(`The update goes on. To stop it, run \`${redeployAdvice('--cancel', flags)}\`.`);
  });
  if (update.state !== (flags.cancel ? 'cancelled' : 'complete')) throw failureOf(context, update);
  report(context, update, flags);
}

async function replaceAtOnce(context: Context, target: Target, selector: NodeSelector): Promise<void> {
  const { api, cluster } = target;
  if (selector === 'all')
    throw usageError('--force would stop the whole cluster at once. Name the nodes, or remove --force.');
  const { slots } = await selectNodes(context, target, selector);
  const views = await Promise.all(slots.map((slot) => api.redeployNode({ params: { cluster, slot } })));
  context.output.result(views);
  context.output.line(
    `Launching ${shortList(views.map(({ id }) => id))}. Check the progress with \`skep nodes redeployments\`.`,
  );
}

/** Shows the update's progress, and resolves when it has ended. */
async function follow(context: Context, target: Target, begun: UpdateView): Promise<UpdateView> {
  const { host, output, interrupts } = context;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const printed = new Set<string>();
  const printOnce = (line: string) => {
    if (!printed.has(line)) board.print(line);
    printed.add(line);
  };
  try {
    for (let update = begun; ; update = await readUpdate(context, target, printOnce)) {
      if (update.id !== begun.id)
        throw new CliError(
          'update-replaced',
          exitCodes.failed,
          `Rolling update ${update.id} has taken over. See \`skep status\`.`,
        );
      const { pending, starting, done, message } = update;
      for (const name of done) printOnce(`${name} is healthy.`);
      for (const name of starting) printOnce(`Starting ${name}.`);
      if (update.state === 'running' && starting.length === 0 && message)
        printOnce(`Waiting. ${printable(message)}`);
      const total = pending.length + starting.length + done.length;
      if (total > 0)
        board.show([{ label: 'update', fraction: done.length / total, detail: describeProgress(update) }]);
      if (!isUpdating(update)) return update;
      await sleep(host.clock, POLL_MS, interrupts.signal);
    }
  } finally {
    board.settle();
  }
}

/** Waits for a control API that restarts, because the update survives that. */
function readUpdate(
  { host, interrupts }: Context,
  { api, cluster }: Target,
  note: (line: string) => void,
): Promise<UpdateView> {
  const timing = { clock: host.clock, signal: interrupts.signal, timeoutMs: OUTAGE_MS, everyMs: POLL_MS };
  return until({ ...timing, awaited: () => 'the control API to respond' }, () =>
    api.getUpdate({ params: { cluster } }).catch((error) => {
      if (!isTransient(error)) throw error;
      note('The control API does not respond. The update goes on when it is back.');
      return undefined;
    }),
  );
}

/** Prints the log of the failed machine, and returns the error that follows it. */
function failureOf({ output }: Context, update: UpdateView): CliError {
  const { log, ...withoutLog } = update;
  if (log !== undefined) {
    output.note('The log of the failed machine ends with:');
    for (const line of log.trimEnd().split('\n')) output.note(`  ${printable(line)}`);
  }
  const message = `${printable(describeStop(withoutLog))} It has left ${countOf(update.pending.length, 'old machine')} alone.`;
  return new CliError('update-stopped', exitCodes.failed, message, { details: { update } });
}

function report({ output }: Context, update: UpdateView, flags: ClusterFlags): void {
  const { id, state, done, pending, skipped, startedAtMs, endedAtMs = startedAtMs } = update;
  output.result(update);
  if (state === 'cancelled')
    output.line(
      `Cancelled rolling update ${id}. It has left ${countOf(pending.length, 'old machine')} alone.`,
    );
  if (done.length > 0)
    output.line(`Updated ${countOf(done.length, 'machine')} in ${formatDuration(endedAtMs - startedAtMs)}.`);
  else if (state === 'complete' && skipped.length === 0) output.line('No machine needs a replacement.');
  for (const [group, slots] of Map.groupBy(skipped, prefixOf)) {
    output.line(`Still outdated, because groups.${group}.replaceable is not set: ${shortList(slots)}`);
    output.line(`  If the program survives new machines, run: ${redeployAdvice(group, flags)}`);
  }
}
