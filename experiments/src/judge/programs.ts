/** Judges that no program fails, and that none of their Antithesis assertions does. Either failure ends the run. */
import { countOf } from '@skep/contract/words';
import type { ProgramEvidence } from '../evidence/programs.ts';
import type { Assessment } from './assessment.ts';
import type { RunEvidence } from './judge.ts';
import { failedOutcome } from './reasons.ts';

const fatal = { isCertain: true, endsRun: true };

export function judgePrograms({ programs, ending }: Pick<RunEvidence, 'programs' | 'ending'>): Assessment[] {
  if (programs === undefined) return [];
  const { failedAssertion, assertions } = programs;
  if (failedAssertion !== undefined) {
    const { data, slot, atMs } = failedAssertion;
    const outcome = failedOutcome({ kind: 'assertion', ...data, slot, atMs }, { atMs, slot });
    return [{ ...outcome, ...fatal }, judgeExits(programs)];
  }
  if (assertions.size === 0 || ending === 'early') return [judgeExits(programs)];
  const detail = `Skep saw ${countOf(assertions.size, 'assertion')}, and none failed`;
  return [judgeExits(programs), { expectation: 'assertions', outcome: 'passed', detail }];
}

function judgeExits({ failure, unusualExits }: ProgramEvidence): Assessment {
  if (failure !== undefined) {
    const { data, slot, atMs } = failure;
    return { ...failedOutcome({ kind: 'program', ...data }, { atMs, slot }), ...fatal };
  }
  const warnings = [...unusualExits].map(([code, [first, ...others]]) => {
    const nodes = others.length === 0 ? first : `${first} and ${others.length} more`;
    return `${nodes} ended with exit code ${code} after SIGTERM`;
  });
  const warning = warnings.length === 0 ? '' : ` (warning: ${warnings.join('; ')})`;
  return { expectation: 'programs', outcome: 'passed', detail: `no program failed${warning}` };
}
