import type { Clock } from '@skep/p2p-core/host';
import type { RunWorker } from '../../interface/run-options.ts';
import type { RunnerChoice, RunnerFlags } from '../../../api/runner-choice.ts';
import { estimateLocally } from '../../aws/cost/run-price.ts';
import type { OwnMachines } from './own-machines.ts';
import type { Runner } from '../../interface/runner.ts';

interface LocalRunner
  extends Required<Pick<Runner, 'name' | 'nodeIs' | 'clientPlace' | 'requirements' | 'exec'>>,
    Pick<Runner, 'usesImage' | 'lacksImage' | 'localAbilities' | 'imageId'> {
  choice(flags: RunnerFlags, content: readonly string[]): RunnerChoice;
  ownMachines(clock: Clock): OwnMachines;
}

/** Builds a runner whose nodes run on this computer. `run` and `demo` start a private control API. */
export function localRunner({ ownMachines, choice, ...shared }: LocalRunner): Runner {
  const { nodeIs } = shared;
  const run: RunWorker['run'] = async (context, plan, options) => {
    const { runOnMachines } = await import('./local-run.ts');
    const runner = choice(options.flags, []);
    return runOnMachines(context, plan, { ...options, runner, machines: ownMachines(context.host.clock) });
  };
  return {
    ...shared,
    estimate: estimateLocally,
    up: async (_, flags, content) => choice(flags, content),
    run,
    workers: async (_, __, length) => Array.from({ length }, () => ({ run, close() {} })),
    async demo(context, options) {
      const { localStage } = await import('./demo-stage.ts');
      const runner = choice(options.flags, [options.contentPath]);
      return localStage(context, { ...options, nodeIs, runner, machines: ownMachines(context.host.clock) });
    },
  };
}
