import { version } from '@skep/p2p-core/version';
import { builtFile } from '../../basics/programs.ts';
import { estimateInSim } from '../aws/cost/run-price.ts';
import type { Runner } from '../interface/runner.ts';

export const simRunner: Runner = {
  name: 'sim',
  nodeIs: 'simulated',
  isSimulated: true,
  requirements: () => [],
  estimate: estimateInSim,
  async workers(_, __, length) {
    const { SimWorker } = await import('@skep/experiments/node');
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
      version,
      signal: interrupts.signal,
      onProgress: (progress) => listener.onProgress(progress, progress.virtualMs),
    });
  },
};
