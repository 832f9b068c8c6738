import { hasEnded } from '@skep/contract';
import { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { until } from '../../basics/timing.ts';
import { type ApiFlags, connect, withApiOptions } from '../../operations/daemon/connect.ts';

/** Long enough to end the EC2 instances of a run. */
const CLEANUP_MS = 1_200_000;

export function cancelCommand(perform: Perform): Command {
  return withApiOptions(new Command('cancel'))
    .description('Cancel a run or a study that a control API performs, and wait for its cleanup')
    .argument('<id>', 'id of the study, as `skep run` has printed it')
    .action((study: string, flags: ApiFlags) =>
      perform(flags, async (context) => {
        const { host, interrupts, output } = context;
        const { api } = await connect(context, flags);
        const limits = { clock: host.clock, signal: interrupts.signal, timeoutMs: CLEANUP_MS, everyMs: 500 };
        const view = await until({ ...limits, awaited: () => `the cleanup of study ${study}` }, async () => {
          const view = await api.cancelStudy({ params: { study } });
          return hasEnded(view) ? view : undefined;
        });
        output.line(`Study ${study} is ${view.state}.`);
        output.result(view);
      }),
    );
}
