import { runnerAbilities } from '@skep/contract';
import type { RunSize } from '@skep/experiments';
import { fullVersion } from '@skep/host/version';
import { builtFile } from '../../basics/programs.ts';
import { localPlatform } from '../interface/platform.ts';
import type { RunEstimate, Runner } from '../interface/runner.ts';

const MiB = 2 ** 20;
const CONNECTIONS_PER_PEER = 50;
const simMs = { base: 1_500, perNodeSecond: 1.5, perMiB: 4.5, perConnection: 3.3 };

export const simRunner: Runner = {
  name: 'sim',
  platform: () => localPlatform,
  nodeIs: 'simulated',
  abilities: runnerAbilities.sim!,
  requirements: () => [],
  runs: {
    estimate,
    async workers(_, __, length) {
      const { SimWorker } = await import('@skep/experiments/study');
      return Array.from({ length }, () => {
        const worker = new SimWorker({
          program: builtFile('sim-worker.mjs'),
          memoryAdvice: 'use fewer --jobs',
        });
        return {
          run: ({ interrupts }, plan, { seed, listener }) =>
            worker.run({ plan, seed }, listener, interrupts.signal),
          close: () => worker.close(),
        };
      });
    },
    async run({ interrupts }, plan, { seed, listener }) {
      const { runInSim } = await import('@skep/sim');
      return runInSim(plan, {
        ...listener,
        seed,
        version: fullVersion,
        signal: interrupts.signal,
        onProgress: (progress) => listener.onProgress(progress, progress.virtualMs),
      });
    },
  },
};

function estimate({ nodes, peers, durationMs, transferBytes }: RunSize): RunEstimate {
  const connections = transferBytes === 0 ? 0 : peers * Math.min(peers, CONNECTIONS_PER_PEER);
  const timeMs =
    simMs.base +
    simMs.perNodeSecond * nodes * (durationMs / 1_000) +
    simMs.perMiB * (transferBytes / MiB) +
    simMs.perConnection * connections;
  return { timeMs: Math.round(timeMs), memoryBytes: (230 + 2.5 * nodes) * MiB, scratchBytes: 0 };
}
