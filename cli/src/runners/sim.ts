import { version } from '../version.ts';
import { estimateInSim } from './estimates.ts';
import type { Runner } from './runner.ts';

export const simRunner: Runner = {
  name: 'sim',
  nodeIs: 'simulated',
  hasTrace: true,
  check({ timeline }) {
    const message = 'The simulator cannot run scripts. Use --runner process or --runner docker.';
    return timeline.flatMap(({ script }, index) =>
      script ? [{ path: ['timeline', index, 'script'], message }] : [],
    );
  },
  estimate: estimateInSim,
  worker: async () => new (await import('../run/sim-worker.ts')).SimWorker(),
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
