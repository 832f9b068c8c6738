/** Worker process for `npm run soak -- simulated-faults`. Responds to each seed with its violations. */
import type { Planted } from '../simulated-faults/planted.ts';
import { runSafety, type SafetyResult } from '../simulated-faults/search.ts';

export interface SeedRequest {
  readonly seed: number;
  readonly planted?: Planted | undefined;
}

export type SeedOutcome = Pick<SafetyResult, 'story' | 'violations' | 'hash' | 'virtualMs'>;

/** Runs one seed. An uncaught exception counts as a violation. */
export async function outcomeOf({ seed, planted }: SeedRequest): Promise<SeedOutcome> {
  try {
    return await runSafety(seed, planted === undefined ? {} : { planted });
  } catch (error) {
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return {
      story: [],
      violations: [{ invariant: 'nothing is thrown', atMs: 0, detail }],
      hash: '',
      virtualMs: 0,
    };
  }
}

if (import.meta.main) {
  process.on('message', (request: SeedRequest) => {
    outcomeOf(request).then(({ violations }) => process.send?.(violations));
  });
}
