/** Judges that no program fails, and that none of their Antithesis assertions does. Either failure ends the run. */
import { countOf } from '@skep/contract/words';
import type { ProgramEvidence, Timed } from '../evidence/programs.ts';
import type { Assessment } from './assessment.ts';
import type { RunEvidence } from './judge.ts';
import { failedOutcome } from './reasons.ts';

const fatal = { isCertain: true, endsRun: true };

export function judgePrograms({
  programs,
  ending,
  nowMs,
}: Pick<RunEvidence, 'programs' | 'ending' | 'nowMs'>): Assessment[] {
  if (programs === undefined) return [];
  const { failedAssertion, assertions } = programs;
  if (failedAssertion !== undefined) {
    const { data, slot, atMs } = failedAssertion;
    const outcome = failedOutcome({ kind: 'assertion', ...data, slot, atMs }, { atMs, slot });
    return [{ ...outcome, ...fatal }, judgeExits(programs)];
  }
  const [unready] = programs.unready.values();
  if (unready !== undefined && programs.failure === undefined && ending === 'complete')
    return [judgeUnready(unready, nowMs)];
  if (assertions.size === 0 || ending === 'early') return [judgeExits(programs)];
  const detail = `Skep saw ${countOf(assertions.size, 'assertion')}, and none failed`;
  return [judgeExits(programs), { expectation: 'assertions', outcome: 'passed', detail }];
}

function judgeUnready({ data, slot, atMs }: Timed<'program-unready'>, nowMs: number): Assessment {
  const message = `The program of ${slot} was not ready at the end of the run: ${data.reason}`;
  return {
    ...failedOutcome({ kind: 'program', cause: 'not-ready', message }, { atMs, slot }),
    miss: { atMs: nowMs },
  };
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
