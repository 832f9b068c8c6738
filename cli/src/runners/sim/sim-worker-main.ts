/** A child process that simulates one run after another for `SimWorker`. */
import type { SimRequest, SimUpdate } from '@skep/experiments/study';
import { fullVersion } from '@skep/host/version';
import { runInSim } from '@skep/sim';

// A terminal or a scheduler signals the whole group. If this process ended first, it would look like a crash.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => {});
process.on('disconnect', () => process.exit());

let interruption = new AbortController();
process.on('message', (message: SimRequest | 'interrupt') => {
  if (message === 'interrupt') return interruption.abort();
  interruption = new AbortController();
  const { signal } = interruption;
  simulate(message, signal).catch((error) => {
    if (!signal.aborted) throw error;
  });
});

async function simulate({ plan, seed, fleet }: SimRequest, signal: AbortSignal): Promise<void> {
  let batch: SimUpdate = { events: [], samples: [] };
  const send = (rest: Partial<SimUpdate>) => {
    process.send!({ ...batch, ...rest });
    batch = { events: [], samples: [] };
  };
  const record = await runInSim(plan, {
    seed,
    fleet,
    version: fullVersion,
    signal,
    onEvent: (event) => batch.events.push(event),
    onSample: (sample) => batch.samples.push(sample),
    onProgress: (progress) => send({ progress }),
    onInterrupt: (partial) => send({ record: partial }),
  });
  send({ record });
}
