import type { ExpectationOutcome } from '@skep/contract';

/** The outcome of a run in which no program failed. See `Observer.unusualExits`. */
export function programsOutcome(unusualExits: ReadonlyMap<number, ReadonlySet<string>>): ExpectationOutcome {
  const warnings = [...unusualExits].map(([code, [first, ...others]]) => {
    const nodes = others.length === 0 ? first : `${first} and ${others.length} more`;
    return `${nodes} ended with exit code ${code} after SIGTERM`;
  });
  const warning = warnings.length === 0 ? '' : ` (warning: ${warnings.join('; ')})`;
  return { expectation: 'programs', outcome: 'passed', detail: `no program failed${warning}` };
}
