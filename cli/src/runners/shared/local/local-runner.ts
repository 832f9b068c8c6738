import type { RunSize } from '@skep/experiments';
import type { Clock } from '@skep/host';
import type { RunnerChoice } from '../../../api/runner-choice.ts';
import type { RunnerFlags } from '../../interface/flags.ts';
import type { RunWorker } from '../../interface/run-options.ts';
import type { LastingClusters, RunEstimate, Runner } from '../../interface/runner.ts';
import type { OwnMachines } from './own-machines.ts';

const localMs = { base: 3_000, perNode: 400 };
const localMiB = { base: 200, perOwnAgent: 80, sharedProcesses: 100, perSharedAgent: 2 };

interface LocalRunner extends Omit<Runner, 'runs' | 'clusters' | 'demo'>, Pick<LastingClusters, 'forward'> {
  choice(flags: RunnerFlags, content: readonly string[]): RunnerChoice;
  ownMachines(clock: Clock): OwnMachines;
  /** How many nodes have their agents in one shared process. By default, each has its own. */
  countSharedAgents?(size: RunSize): number;
}

/** Builds a runner whose nodes run on this computer. `run` and `demo` start a private control API. */
export function localRunner({
  ownMachines,
  choice,
  forward,
  countSharedAgents,
  ...shared
}: LocalRunner): Runner {
  const { nodeIs } = shared;
  const run: RunWorker['run'] = async (context, plan, options) => {
    const { runOnMachines } = await import('./local-run.ts');
    const runner = choice(options.flags, []);
    return runOnMachines(context, plan, { ...options, runner, machines: ownMachines(context.host.clock) });
  };
  return {
    ...shared,
    clusters: { settings: async (_, flags, content) => choice(flags, content), forward },
    runs: {
      estimate: (size) => estimate(size, countSharedAgents?.(size)),
      run,
      workers: async (_, __, length) => Array.from({ length }, () => ({ run, close() {} })),
    },
    async demo(context, options) {
      const { localStage } = await import('./demo-stage.ts');
      const runner = choice(options.flags, [options.contentPath]);
      return localStage(context, { ...options, nodeIs, runner, machines: ownMachines(context.host.clock) });
    },
  };
}

function estimate({ nodes, peers, durationMs, contentBytes }: RunSize, sharedAgents = 0): RunEstimate {
  const ownMiB = localMiB.perOwnAgent * (nodes - sharedAgents);
  const sharedMiB =
    sharedAgents === 0 ? 0 : localMiB.sharedProcesses + localMiB.perSharedAgent * sharedAgents;
  return {
    timeMs: localMs.base + localMs.perNode * nodes + durationMs,
    memoryBytes: (localMiB.base + ownMiB + sharedMiB) * 2 ** 20,
    scratchBytes: contentBytes * (peers + 1),
  };
}
