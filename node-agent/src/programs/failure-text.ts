/** Explains to the user why a program has failed. */
import type { AgentConfig, NodeEvent } from '@skep/contract';
import { BEFORE_LOG } from '@skep/contract/cluster/failure-reason';
import type { Failure } from './life-step.ts';
import { startAdvice } from './start-advice.ts';

const REPLACED_USER =
  'Its image ran as user 10001, because this Kubernetes namespace allows no other.' +
  ' If it lacks a permission, use a namespace that allows the baseline standard.' +
  ' Or let every user read its files (`chmod -R a+rX`), and let it write only to $SKEP_DATA.';

const MAY_BUFFER =
  'Its output may wait in a buffer, because it goes to a pipe. Flush each line, or try `stdbuf -oL COMMAND`.';

/** Control characters other than line breaks and tabs could change the user's terminal. */
export const printable = (text: string): string => text.replace(/[^\P{Cc}\n\t]/gu, '?').toWellFormed();

interface FailureFacts {
  readonly config: AgentConfig;
  /** The end of the program's log. */
  readonly lastLines: string;
  /** The line of its log that names the crash. */
  readonly crash: string | undefined;
  /** A sentence, if it has run out of memory. */
  readonly ofMemory: string | undefined;
  /** Whether `ready` has a `log` check. */
  readonly awaitsLogLine: boolean;
  readonly hasRestarted: boolean;
}

export function failureEvent({ problem, ...fields }: Failure, facts: FailureFacts): NodeEvent {
  const { config, lastLines, crash, ofMemory } = facts;
  const mayBuffer = fields.cause === 'not-ready' && facts.awaitsLogLine;
  const nothing = `It printed nothing${facts.hasRestarted ? ' after its restart' : ''}.`;
  const silence = mayBuffer ? `${nothing} ${MAY_BUFFER}` : nothing;
  const log = lastLines === '' ? silence : BEFORE_LOG + lastLines;
  const first = `The program of ${config.slot} ${problem.slice(0, 400).replace(/\.$/, '')}.`;
  const advice =
    ofMemory ?? startAdvice(`${problem}\n${lastLines}`, config) ?? (config.replacesUser && REPLACED_USER);
  const text = [first, advice, log].filter(Boolean).join(' ');
  const data = { message: printable(text), ...fields, ...(crash && { crash: printable(crash) }) };
  return { kind: 'program-failed', data };
}
