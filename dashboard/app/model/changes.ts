/** The rolling updates and the changes of members, for the headline and the timeline. */
import type { StoryEvent } from '@skep/contract/events/story';
import { firstLineOf } from '@skep/contract/words';

/** How long a change stays in the headline after its end. */
const NEWS_MS = 8_000;

export interface ClusterChange {
  /** For example "Rolling update 2" or "db-4". */
  readonly subject: string;
  readonly update?: number;
  readonly fromMs: number;
  /** Infinite while an update runs. */
  untilMs: number;
  /** Completes the subject, as in "has failed". */
  outcome: string;
  /** Why it has failed. */
  problem?: string | undefined;
}

/** Oldest first. */
export function changesOf(events: readonly StoryEvent[]): ClusterChange[] {
  const changes: ClusterChange[] = [];
  let running: ClusterChange | undefined;
  for (const { kind, slot = '', atMs, data } of events) {
    const ofMember = { subject: slot, fromMs: atMs, untilMs: atMs };
    if (kind === 'update-started') {
      // A new update takes over from a running one, which gets no event for its end.
      if (running) Object.assign(running, { untilMs: atMs, outcome: 'was replaced' });
      const subject = `Rolling update ${data.update}`;
      running = { subject, update: data.update, fromMs: atMs, untilMs: Infinity, outcome: 'is running' };
      changes.push(running);
    } else if (kind === 'update-ended' && running) {
      running.untilMs = atMs;
      running.outcome = data.state === 'failed' ? 'has failed' : `is ${data.state}`;
      running.problem = data.message;
      running = undefined;
    } else if (kind === 'member-joined') {
      changes.push({ ...ofMember, outcome: 'has joined' });
    } else if (kind === 'member-left' && 'members' in data) {
      // The ring has an event of the same name, without `members`.
      changes.push({ ...ofMember, outcome: 'has left' });
    } else if (kind === 'member-change-failed') {
      changes.push({ ...ofMember, outcome: 'could not join or leave', problem: firstLineOf(data.message) });
    }
  }
  return changes;
}

/** The news at a time. A failed update stays news until the next one, because the cluster then differs from its spec. */
export function changeAt(
  changes: readonly ClusterChange[],
  timeMs: number,
): (Pick<ClusterChange, 'update' | 'problem'> & { text: string }) | undefined {
  const past = changes.filter(({ fromMs }) => fromMs <= timeMs);
  const update = past.findLast((change) => change.update !== undefined);
  if (update && timeMs < update.untilMs) return { text: `${update.subject} is running.` };
  const recent = past.filter(({ untilMs }) => timeMs - untilMs < NEWS_MS);
  const latest = recent.sort((one, other) => one.untilMs - other.untilMs).at(-1);
  const news = latest ?? (update?.problem ? update : undefined);
  return news && { ...news, text: `${news.subject} ${news.outcome}.` };
}
