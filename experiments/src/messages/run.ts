/** Collects the messages of a run from the journal, and keeps the run going until they can be measured and judged. */
import {
  DEFAULT_MESSAGE_RECOVERY_MS,
  type ExpectationOutcome,
  type JournalEvent,
  type MessagesPlan,
  MessageTable,
  type RunRecord,
  regionIn,
  runsProgram,
} from '@skep/contract';
import { parseMessageEntries } from '@skep/contract/study/message-log';
import type { Collector, Observer } from '../observe/observer.ts';
import type { RunCheck } from '../observe/run-checks.ts';
import { InconclusiveRun } from '../subject.ts';
import { stillUndecided } from '../verdicts/checks.ts';
import {
  describeLate,
  describeNegative,
  isMeasured,
  messageMetricsOf,
  summaryOf,
  tablesOf,
} from './figures.ts';
import { Ledger, type Message, READ_LAG_MS } from './ledger.ts';
import { judgeReach, WANTED_MESSAGES } from './reach.ts';

/** A node whose lines are this far behind at the end has lost some, or prints more than the journal takes. */
const MAX_BACKLOG_MS = 60_000;

export class MessageRun implements RunCheck {
  readonly #plan: MessagesPlan;
  readonly #observer: Observer;
  readonly #ledger: Ledger;
  /** The time up to which the ledger has all entries of each node. */
  readonly #untilMs = new Map<string, number>();
  /** The same for all nodes together. */
  #endMs = -Infinity;
  /** The time up to which the scenario wants to measure. */
  #dueMs = Infinity;
  /** Since when the timeline and its faults are over, and all programs are back. */
  #calmSinceMs = Infinity;
  /** Since when all nodes that have sent something have ended. */
  #sendersEndedMs = Infinity;
  #wasProgramKilled = false;
  #messages: Message[] | undefined;

  /** Create it before the observer reads its first events. */
  constructor(plan: MessagesPlan, observer: Observer) {
    this.#plan = plan;
    this.#observer = observer;
    this.#ledger = new Ledger(plan);
    observer.listeners.push((event) => this.#take(event));
  }

  /** Throws `InconclusiveRun` as soon as the lines contradict each other, or some are missing. */
  sample(): void {
    const { view, audit } = this.#observer;
    if (this.#ledger.problem !== undefined) throw new InconclusiveRun(this.#ledger.problem);
    const present = view.nodes
      .map(({ slot }) => slot)
      .filter((slot) => runsProgram(slot) && !audit.departed.has(slot));
    const untilMsOf = (slot: string) => this.#untilMs.get(slot) ?? -Infinity;
    const [slowest] = [...present, ...this.#ledger.upNodes].sort(
      (one, other) => untilMsOf(one) - untilMsOf(other),
    );
    const nowMs = this.#observer.now();
    const untilMs = slowest === undefined ? nowMs : untilMsOf(slowest);
    this.#endMs = Math.max(this.#endMs, untilMs - READ_LAG_MS);
    this.#messages = undefined;
    if (nowMs > Math.max(this.#calmSinceMs, untilMs) + MAX_BACKLOG_MS)
      throw new InconclusiveRun(
        `The lines of ${slowest} about its messages are a minute late. Send fewer messages, or use shorter ids.`,
      );
  }

  advance(isTimelineDone: boolean): void {
    const observer = this.#observer;
    const { forMs, recoveryMs = 0, waitFor = [] } = observer.plan;
    const nowMs = observer.now();
    const recoveringMs = observer.recoveringMs(isTimelineDone);
    if (recoveringMs >= 0) this.#calmSinceMs = Math.min(this.#calmSinceMs, nowMs);
    const isWaiting = waitFor.some((group) => observer.nodeValues.unfinished(group).length > 0);
    // The last messages of a group that the run waits for must get their time.
    const lastMs = waitFor.length > 0 ? nowMs + this.#plan.withinMs : nowMs;
    if (recoveringMs >= recoveryMs && !isWaiting)
      this.#dueMs = Math.min(this.#dueMs, Math.max(forMs, lastMs));
    const { lastSentMs } = this.#ledger;
    const isSending = observer.view.nodes.some(
      ({ slot, program }) =>
        lastSentMs.has(slot) && program?.state !== 'exited' && program?.state !== 'stopped',
    );
    this.#sendersEndedMs =
      isSending || lastSentMs.size === 0 ? Infinity : Math.min(this.#sendersEndedMs, nowMs);
  }

  /** The later messages show whether a node receives nothing any more, so the run goes on after a miss. */
  endsRun(): boolean {
    return false;
  }

  isWorking(): boolean {
    return !this.isDecided();
  }

  isDecided(): boolean {
    if (this.#endMs < this.#dueMs) return false;
    if (this.#plan.reach === undefined || this.#haveSendersFinished) return true;
    return this.#judged().take(WANTED_MESSAGES).toArray().length === WANTED_MESSAGES;
  }

  outcomes(): ExpectationOutcome[] {
    const { reach, withinMs } = this.#plan;
    if (reach !== undefined) {
      const { lastReceivedMs } = this.#ledger;
      const judged = this.#judged().toArray();
      const haveSendersFinished = this.#haveSendersFinished;
      return [
        judgeReach({ reach, withinMs, fromMs: this.#fromMs, judged, haveSendersFinished, lastReceivedMs }),
      ];
    }
    const detail = this.#missingEvidence();
    return detail === undefined ? [] : [{ expectation: 'messages', outcome: 'not-judged', detail }];
  }

  #missingEvidence(): string | undefined {
    if (this.#all.length === 0) return 'no program printed a line such as {"sent": "ID"}';
    if (!this.#all.some(isMeasured))
      return 'all messages were left out: send them after the file $SKEP_START appears, and increase for';
    if (this.#ledger.lastReceivedMs.size === 0)
      return 'no program printed a line such as {"received": "ID"} for a message of another node';
    return undefined;
  }

  outcomesSoFar(): ExpectationOutcome[] {
    if (this.#plan.reach === undefined) return [];
    const [outcome] = this.outcomes();
    const isTrusted = this.problem() === undefined && this.#observer.audit.problem === undefined;
    return [isTrusted && outcome!.violation !== undefined ? outcome! : stillUndecided('messages')];
  }

  problem(): string | undefined {
    return this.#ledger.problem ?? (this.#wasProgramKilled ? undefined : this.#ledger.unsentIds(this.#endMs));
  }

  warnings(): string[] {
    // A killed sender may have had no time to print its line.
    const unsent = this.#wasProgramKilled ? this.#ledger.unsentIds(this.#endMs) : undefined;
    const negative = describeNegative(this.#all, this.#ledger.clockErrorMs > 0);
    return [unsent, negative, describeLate(this.#all)].filter((text) => text !== undefined);
  }

  metrics(): RunRecord['metrics'] {
    return messageMetricsOf(this.#all);
  }

  record(): Pick<RunRecord, 'messages'> {
    const summary = summaryOf(this.#all, (slot) => regionIn(this.#observer.view.spec, slot));
    return {
      messages: { withinMs: this.#plan.withinMs, clockErrorMs: 2 * this.#ledger.clockErrorMs, ...summary },
    };
  }

  save(collector: Collector): void {
    const tables = tablesOf(this.#all);
    for (const name of MessageTable.options) collector.onTable?.(name, tables[name]);
  }

  get #all(): Message[] {
    this.#messages ??= this.#ledger.messages(this.#endMs).toArray();
    return this.#messages;
  }

  #judged() {
    return this.#ledger.messages(this.#endMs, this.#fromMs).filter(isMeasured);
  }

  /** The check judges the messages from this time on. Joins, leaves and upgrades show as changes in the ledger. */
  get #fromMs(): number {
    if (this.#endMs < this.#calmSinceMs) return Infinity;
    const { faults, plan } = this.#observer;
    const { lastChangeMs, clockErrorMs } = this.#ledger;
    const changedMs = lastChangeMs > clockErrorMs ? lastChangeMs : -Infinity;
    const disturbedMs = Math.max(faults.lastEndMs ?? -Infinity, changedMs);
    return Math.max(this.#plan.warmUpMs, disturbedMs + (plan.recoveryMs ?? DEFAULT_MESSAGE_RECOVERY_MS));
  }

  /** True once their last messages have had their time. */
  get #haveSendersFinished(): boolean {
    const lastSentMs = Math.max(...this.#ledger.lastSentMs.values());
    return this.#endMs >= Math.max(this.#sendersEndedMs, lastSentMs + this.#plan.withinMs);
  }

  #take({ kind, data, slot = '' }: JournalEvent): void {
    if (kind === 'program-stopped' || kind === 'program-failed') this.#wasProgramKilled = true;
    if (kind !== 'message-log') return;
    const { zeroWallMs } = this.#observer;
    const entries = parseMessageEntries(data.text);
    if (entries.length > 0)
      this.#ledger.clockErrorMs = Math.max(this.#ledger.clockErrorMs, data.clockErrorMs);
    for (const entry of entries) this.#ledger.take(slot, { ...entry, atMs: entry.atMs - zeroWallMs });
    if (data.untilMs !== undefined) this.#untilMs.set(slot, data.untilMs - zeroWallMs);
  }
}
