import { version } from '../version.ts';
import type { Runner } from './runner.ts';

export const simRunner: Runner = {
  name: 'sim',
  nodeIs: 'simulated',
  hasTrace: true,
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
