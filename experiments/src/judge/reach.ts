/** Judges whether each message has achieved `reach`, once the swarm has had time to recover. It does no I/O. */
import { type ExpectationOutcome, formatMetric } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import type { Message } from '../evidence/ledger.ts';
import { countOfShare, missedBy } from '../figures/messages.ts';
import { named } from './reasons.ts';

/** A run goes on until it has judged this many messages, unless the senders finish first. */
export const WANTED_MESSAGES = 10;

export interface ReachEvidence {
  readonly reach: number;
  readonly withinMs: number;
  /** The end of the warm-up or of the recovery. Infinity while the timeline or its faults last. */
  readonly fromMs: number;
  /** The measured messages that were sent from then on, in their order. */
  readonly judged: readonly Message[];
  /** True if every node that has sent a message has ended. */
  readonly haveSendersFinished: boolean;
  /** Why a pass would lack evidence, if it would. */
  readonly doubt: string | undefined;
  readonly lastReceivedMs: ReadonlyMap<string, number>;
}

const time = (ms: number) => formatMetric(ms, 'ms');

/** The outcome at the end of the run. A failure with the problem `unreached` stays one, however the run would go on. */
export function judgeReach(evidence: ReachEvidence): ExpectationOutcome {
  const { reach, withinMs, fromMs, judged, haveSendersFinished, doubt } = evidence;
  const since = fromMs > 0 && fromMs < Infinity ? ` sent after ${time(fromMs)}` : '';
  const messages = countOf(judged.length, 'message') + since;
  const goal = `${formatMetric(reach, 'share')} of the audience within ${time(withinMs)}`;
  const failed = judged.filter(
    (each) => each.delays.size - missedBy(each).length < countOfShare(reach, each.delays.size),
  );
  if (failed.length > 0) {
    const { slots, text } = blame(failed[0]!, evidence);
    const violation = { atMs: Math.round(failed[0]!.sentMs + withinMs), slot: slots[0]! };
    return {
      ...failure('unreached', `${text}. ${failed.length} of ${messages} did not reach ${goal}.`),
      violation,
    };
  }
  if (judged.length >= (haveSendersFinished ? 1 : WANTED_MESSAGES)) {
    if (doubt !== undefined) return { expectation: 'messages', outcome: 'not-judged', detail: doubt };
    const scope = since && ' (the check begins after the warm-up, the faults and their recovery)';
    return { expectation: 'messages', outcome: 'passed', detail: `${messages} each reached ${goal}${scope}` };
  }
  if (haveSendersFinished) {
    const detail = `the senders have finished, and no message${since} could be judged: let them send for longer`;
    return { expectation: 'messages', outcome: 'not-judged', detail };
  }
  return failure(
    'too-few',
    `The run reached its limit with only ${messages} to judge, and needs ${WANTED_MESSAGES}. Let the senders go on, or let them exit when they are done.`,
  );
}

function failure(problem: 'unreached' | 'too-few', message: string): ExpectationOutcome {
  return {
    expectation: 'messages',
    outcome: 'failed',
    detail: message,
    reason: { kind: 'messages', problem, message },
  };
}

/** Names the nodes that receive nothing any more. If there are none, it names those that missed this message. */
function blame(
  message: Message,
  { judged, lastReceivedMs }: ReachEvidence,
): { slots: string[]; text: string } {
  const lastMsOf = (slot: string) => lastReceivedMs.get(slot) ?? -Infinity;
  const inOrder = (slots: Iterable<string>) =>
    [...slots].sort((one, other) => one.localeCompare(other, 'en', { numeric: true }));
  // One lost message at the end is no sign that a node is cut off.
  const missedSince = judged.flatMap((each) => missedBy(each).filter((slot) => lastMsOf(slot) < each.sentMs));
  const counts = Map.groupBy(missedSince, (slot) => slot);
  const silent = inOrder(
    counts.keys().filter((slot) => counts.get(slot)!.length >= Math.min(2, judged.length)),
  );
  if (silent.length === 0) {
    const slots = inOrder(missedBy(message));
    return {
      slots,
      text: `${named(slots)} did not get "${message.id}" in time, which ${message.sender} sent at ${time(message.sentMs)}`,
    };
  }
  const lastMs = Math.max(...silent.map(lastMsOf));
  const since = lastMs > 0 ? `after ${time(lastMs)}` : 'during the whole timeline';
  return { slots: silent, text: `${named(silent)} received nothing ${since}` };
}
