/** Asks machines for their reputation tables, which are too large to be part of every report. */
import { formatMachineId, type MachineId, type ReputationView, traitsOf } from '@skep/contract';
import { peerNameOf } from '@skep/p2p-core/reputation';
import { machineTopic, type Wakeups } from '../basics/wakeups.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { addressedSlots } from '../decisions/nodes/addresses.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';

const TIMEOUT_MS = 5_000;

interface Question {
  readonly ended: Promise<void>;
  isSent: boolean;
  answer?: ReputationView;
}

export class ReputationQuestions {
  readonly #wakeups: Wakeups;
  /** By the machine's topic. All callers that ask one machine at the same time share a question. */
  readonly #open = new Map<string, Question>();

  constructor(wakeups: Wakeups) {
    this.#wakeups = wakeups;
  }

  /** Returns the machine's table, with slot names. Rejects with ProblemError `node-silent` after 5 s. */
  async ask(record: ClusterRecord, machine: MachineId): Promise<ReputationView> {
    if (!traitsOf(machine.slot).hasEngine)
      throw new ProblemError({
        code: 'node-not-found',
        detail: `${machine.slot} runs a program. Name a BitTorrent peer.`,
      });
    const topic = machineTopic(record.uid, machine);
    const question = this.#open.get(topic) ?? this.#start(topic);
    await question.ended;
    if (question.answer !== undefined) return withSlots(question.answer, record);
    const detail = `${formatMachineId(machine)} did not answer in ${TIMEOUT_MS / 1_000} s. Check that it is serving, and try again.`;
    throw new ProblemError({ code: 'node-silent', detail });
  }

  /** True once for each question, so that a machine that never answers still waits in its long polls. */
  takeUnsent(topic: string): boolean {
    const question = this.#open.get(topic);
    if (question === undefined || question.isSent) return false;
    question.isSent = true;
    return true;
  }

  /** True while a caller waits for the machine's answer. */
  isOpen(topic: string): boolean {
    const question = this.#open.get(topic);
    return question !== undefined && question.answer === undefined;
  }

  /** Ignores an answer that nobody waits for. */
  answer(topic: string, answer: ReputationView): void {
    const question = this.#open.get(topic);
    if (question === undefined) return;
    question.answer = answer;
    this.#wakeups.wake(answerTopic(topic));
  }

  #start(topic: string): Question {
    const ended = this.#wakeups
      .wait([answerTopic(topic)], TIMEOUT_MS)
      .then(() => void this.#open.delete(topic));
    const question = { ended, isSent: false };
    this.#open.set(topic, question);
    this.#wakeups.wake(topic);
    return question;
  }
}

const answerTopic = (topic: string) => `reputation/${topic}`;

/** Replaces any slot names that the machine sent, because it could invent them. */
function withSlots(view: ReputationView, record: ClusterRecord): ReputationView {
  const slots = new Map(addressedSlots(record).map(({ row, address }) => [peerNameOf(address), row.slot]));
  const named = <Entry extends { address: string }>(entry: Entry) => ({
    ...entry,
    slot: slots.get(entry.address),
  });
  return {
    ...view,
    peers: view.peers.map((peer) => ({ ...named(peer), witnesses: peer.witnesses.map(named) })),
    bans: view.bans.map(named),
  };
}
