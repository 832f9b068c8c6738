/**
 * Restarts the local control API after a crash. `skep up` starts this process with the state directory as its
 * argument. It exits when the control API is stopped on purpose.
 */
import { sleep } from '@skep/p2p-core/host';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { describeFailure } from '../failure.ts';
import { keepBundle } from '../programs.ts';
import { isWanted, readDaemonRecord, restartDaemon } from './daemon.ts';

const pollMs = 500;
const maxPauseMs = 30_000;
/** Uptime after which the crash count is reset. */
const stableMs = 60_000;

const [directory = ''] = process.argv.slice(2);
const { clock } = createNodeHost();
const { signal } = new AbortController();
let crashes = 0;
let startedMs = clock.now();

while (isWanted(directory)) {
  keepBundle(new Date(clock.wallTime()));
  if (readDaemonRecord(directory) === undefined) {
    crashes = clock.now() - startedMs > stableMs ? 1 : crashes + 1;
    // Restart immediately after the first crash, then back off exponentially.
    if (crashes > 1) await sleep(clock, Math.min(maxPauseMs, 2 ** crashes * pollMs), signal);
    await restartDaemon(directory, clock, signal).catch((error) =>
      console.error(`${new Date(clock.wallTime()).toISOString()} ${describeFailure(error).message}`),
    );
    startedMs = clock.now();
  }
  await sleep(clock, pollMs, signal);
}
process.exit();
