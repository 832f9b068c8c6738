/** Follows a rolling update, for `skep up`, `skep nodes` and `skep update cancel`. */
import {
  type ApiClient,
  describeKills,
  describeProgress,
  describeStop,
  isUpdating,
  progressOf,
  type UpdateView,
} from '@skep/contract';
import { countOf } from '@skep/contract/words';
import { sleep } from '@skep/host/timing';
import { refusalCheck } from '../../api/refusals.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { createBoard } from '../../basics/terminal/board.ts';
import { formatDuration, printable } from '../../basics/terminal/format.ts';
import { until } from '../../basics/timing.ts';
import type { ClusterFlags } from '../daemon/connect.ts';
import { advisedCommand } from './advised-command.ts';
import { throughOutage } from './through-outage.ts';

export interface UpdateTarget {
  readonly api: ApiClient;
  readonly cluster: string;
}

const POLL_MS = 200;
/** On AWS, a new control API needs minutes to start. */
const OUTAGE_MS = 600_000;

/** Shows the update's progress, and resolves when it has ended. */
export async function followUpdate(
  context: Context,
  target: UpdateTarget,
  begun: UpdateView,
  flags: ClusterFlags & { readonly timeout?: number },
): Promise<UpdateView> {
  const { host, output, interrupts } = context;
  const board = createBoard({ sink: output.progress, colour: output.colour, now: () => host.clock.now() });
  const printed = new Set<string>();
  const printOnce = (line: string) => {
    if (!printed.has(line)) board.print(line);
    printed.add(line);
  };
  const goesOn =
    begun.state === 'stopping'
      ? `The update is stopping, but still finishes its open replacements. See \`${advisedCommand(['update', 'status'], flags)}\`.`
      : `The update goes on. To stop it, run \`${advisedCommand(['update', 'cancel'], flags)}\`.`;
  const untilMs = host.clock.now() + (flags.timeout ?? Infinity);
  const duringOutage = throughOutage(context, target.cluster, flags);
  const onError = (error: unknown) => {
    duringOutage(error);
    printOnce('The control API does not respond. The update goes on when it is back.');
  };
  try {
    for (let update = begun; ; update = await readUpdate(context, target, onError)) {
      if (update.id !== begun.id)
        throw new CliError(
          'update-replaced',
          exitCodes.failed,
          `Rolling update ${update.id} has taken over. See \`${advisedCommand(['update', 'status'], flags)}\`.`,
        );
      const { starting, done, removed, killed, warnings, message } = update;
      for (const name of killed) printOnce(describeKills([name]));
      for (const warning of warnings) printOnce(printable(warning));
      for (const name of done) printOnce(`${name} is healthy.`);
      for (const name of starting) printOnce(`Starting ${name}.`);
      for (const slot of removed) printOnce(`Removing ${slot}.`);
      if (update.state === 'running' && starting.length === 0 && message)
        printOnce(`Waiting. ${printable(message)}`);
      const { finished, total } = progressOf(update);
      if (total > 0)
        board.show([{ label: 'update', fraction: finished / total, detail: describeProgress(update) }]);
      if (!isUpdating(update)) return update;
      if (host.clock.now() > untilMs)
        throw new CliError('timeout', exitCodes.timeout, `The time of --timeout is over. ${goesOn}`);
      await sleep(host.clock, POLL_MS, interrupts.signal);
    }
  } finally {
    board.settle();
    if (interrupts.signal.aborted) output.note(goesOn);
  }
}

/** Waits for a control API that restarts, because the update survives that. */
function readUpdate(
  { host, interrupts }: Context,
  { api, cluster }: UpdateTarget,
  onError: (error: unknown) => void,
): Promise<UpdateView> {
  const timing = { clock: host.clock, signal: interrupts.signal, timeoutMs: OUTAGE_MS, everyMs: POLL_MS };
  return until({ ...timing, awaited: () => 'the control API to respond' }, () =>
    api.getUpdate({ params: { cluster } }).catch((error) => {
      onError(error);
      return undefined;
    }),
  );
}

/** Throws the `CliError` of an update that has stopped. If its new machine has run, that machine's log comes first. */
export async function failUpdate(
  { output }: Context,
  { api, cluster }: UpdateTarget,
  update: UpdateView,
  advice = '',
): Promise<never> {
  // If the runner has refused the machine, as at a full quota, the new version is not to blame.
  const nodes = await api.listNodes({ params: { cluster } });
  const retry = ' The update has stopped. Correct the cause, and run this command again.';
  const checkRefusals = refusalCheck(api, cluster, () => {}, retry);
  await checkRefusals(nodes.filter(({ reason }) => reason && update.message?.includes(reason)));
  const { log, ...withoutLog } = update;
  if (log !== undefined) {
    output.note('The log of the failed machine ends with:');
    for (const line of log.split('\n')) output.note(`  ${printable(line)}`);
  }
  const message = `${printable(describeStop(withoutLog))} The update has left ${countOf(update.pending.length + update.toRemove.length, 'old machine')} alone.${advice}`;
  throw new CliError('update-stopped', exitCodes.failed, message, { details: { update } });
}

/** Prints the result of an update that is complete or cancelled. */
export function reportUpdate(
  { output }: Context,
  update: UpdateView,
  [verb, noun] = ['Updated', 'machine'],
): void {
  const { state, done, startedAtMs, endedAtMs = startedAtMs } = update;
  output.result(update);
  if (done.length > 0)
    output.line(`${verb} ${countOf(done.length, noun)} in ${formatDuration(endedAtMs - startedAtMs)}.`);
  else if (state === 'complete') output.line('No machine needs a replacement.');
}
