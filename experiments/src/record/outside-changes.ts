/** Notices what other people do to a lasting cluster during a run. The only change that a run can judge is the update for which it waits. */
import type { JournalEvent } from '@skep/contract';
import type { UpdateWatch } from './update-watch.ts';

/** Completes "Someone else …". Undefined for an event that is no such change. */
function changeIn({ kind, data, slot }: JournalEvent, { state }: UpdateWatch): string | undefined {
  if (kind === 'fault-injected' && data.runKey === undefined)
    return `injected fault ${data.fault} (${data.kind})`;
  if (kind === 'fault-ended' && data.cancelled) return `cancelled fault ${data.fault}`;
  if (kind === 'node-killed') return `killed ${slot}`;
  if (kind === 'stop-requested') return `stopped ${slot}`;
  if (kind === 'update-started' && state !== 'expected') return 'started a rolling update';
  if (kind === 'spec-changed' && state !== 'expected') return `changed ${data.fields}`;
  if (state === 'running') return undefined;
  if (kind === 'node-added' || kind === 'node-removed') return `${kind.slice('node-'.length)} ${slot}`;
  return kind === 'redeployment-accepted' && data.cause === 'operator' ? `redeployed ${slot}` : undefined;
}

/** The problem that an event means for the run, if any. Call this before `updates` gets the event. */
export function outsideChange(event: JournalEvent, updates: UpdateWatch): string | undefined {
  const change = changeIn(event, updates);
  const waiting = updates.away.length > 0 ? ` The update was waiting for ${updates.away.join(', ')}.` : '';
  return change && `Someone else ${change} during the run.${waiting}`;
}
