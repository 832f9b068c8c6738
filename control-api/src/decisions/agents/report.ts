/**
 * Persists the machine state, the tags and the events in a report. Each event enters the journal once. Most reports
 * need no write, because rates and progress are kept only in memory.
 */

import { isLater, isNodeEvent, isUpdating, prefixOf, type Report } from '@skep/contract';
import { explainFailure } from '@skep/contract/cluster/failure-reason';
import { defined } from '@skep/contract/unknown-values';
import { commitLimits } from '../../ports/store.ts';
import { reached } from '../healing/redeployment-progress.ts';
import { followFounding } from '../nodes/founding.ts';
import { followProgram } from '../scheduler/progress.ts';
import {
  type Change,
  type ClusterState,
  type DecidedEvent,
  type Decision,
  put,
  refuse,
} from '../state/decision.ts';
import { isStop } from '../state/intent.ts';
import { type MachineRow, machineKey } from '../state/rows.ts';

/** The order of reported states. `dead` is absent, so a delayed report cannot revive a dead machine. */
const stateOrder: readonly MachineRow['state'][] = ['launching', 'joined', 'serving', 'stopping'];

/**
 * Max JSON characters of events per commit. A character takes up to three bytes, so this leaves at least a
 * quarter of the commit for rows.
 */
const MAX_EVENT_CHARACTERS = commitLimits.bytes / 4;

/** Whether the attempt is outdated, or the machine has been replaced and is not still shutting down. */
export function isOver(state: ClusterState, machine: MachineRow, attempt: number): boolean {
  const slot = state.slots.get(machine.slot);
  const fenced = slot === undefined || slot.generation !== machine.generation;
  return machine.attempt !== attempt || (fenced && (machine.gone || machine.state !== 'stopping'));
}

/** The state only moves forward, because reports can arrive out of order. */
function stateAfter(machine: MachineRow, report: Report): MachineRow['state'] {
  const at = stateOrder.indexOf(machine.state);
  return at >= 0 && stateOrder.indexOf(report.state) > at ? report.state : machine.state;
}

/** A program that an operator has stopped before its start also reports `serving`, so that nothing waits for it. */
function servesFirstTime(machine: MachineRow, report: Report): boolean {
  const serves = report.state === 'serving' && stateAfter(machine, report) === 'serving';
  return serves && !machine.hasServed && report.program?.state !== 'stopped';
}

/** Whether the slot's current machine reports other tags than the stored ones. */
export function hasNewTags({ slots }: ClusterState, { machine, tags }: Report): boolean {
  const row = slots.get(machine.slot);
  if (tags === undefined || row?.generation !== machine.generation) return false;
  return JSON.stringify(tags) !== JSON.stringify(row.tags);
}

/** Whether the disk of the slot's current machine has a later stop or start than the store. The store may be new or outdated. */
export function hasLaterRequest({ slots }: ClusterState, { machine, program }: Report): boolean {
  const row = slots.get(machine.slot);
  return row?.generation === machine.generation && isLater(program?.desired, row.desired);
}

/** A report without a measurement of the disk says nothing new about it. */
function emptyDataAfter({ emptyData }: MachineRow, { program }: Report): MachineRow['emptyData'] {
  return program?.disk === undefined ? emptyData : program.disk.emptyData;
}

function hasMovedData(machine: MachineRow, report: Report): boolean {
  return JSON.stringify(emptyDataAfter(machine, report)) !== JSON.stringify(machine.emptyData);
}

/** A machine that has pulled another image no longer runs the one of its launch. */
function revisionAfter(
  { about }: ClusterState,
  { revision }: MachineRow,
  { program }: Report,
): MachineRow['revision'] {
  const isNew =
    about.pullsImages && program?.image && revision?.groupImage && program.image !== revision.groupImage;
  return isNew ? { ...revision, groupImage: program.image } : revision;
}

/** Whether the report has a new state or new events, which is rare. */
export function changesAnything(state: ClusterState, machine: MachineRow, report: Report): boolean {
  return (
    stateAfter(machine, report) !== machine.state ||
    servesFirstTime(machine, report) ||
    hasMovedData(machine, report) ||
    revisionAfter(state, machine, report) !== machine.revision ||
    report.events.some((event) => event.sequence > machine.eventsTaken)
  );
}

/** Approximate size of the fields that the journal adds to each event: machine, cluster and times. */
const ENTRY_CHARACTERS = 150;

/** The approximate size of an event in the journal, in JSON characters. */
export function journalCharacters(event: Report['events'][number]): number {
  return JSON.stringify(event).length + ENTRY_CHARACTERS;
}

/** The first events that fit; the machine sends the others again. */
function fitting(events: Report['events'], characters: number): Report['events'] {
  let leftCharacters = characters;
  return events.filter((event) => {
    leftCharacters -= journalCharacters(event);
    return leftCharacters >= 0;
  });
}

/**
 * Answers with the sequence number of the machine's last accepted event. `allowedCharacters` limits how much
 * the report may add to the journal.
 */
export function decideReport(
  state: ClusterState,
  report: Report,
  now: number,
  allowedCharacters = Number.POSITIVE_INFINITY,
): Decision<{ eventsTaken: number }> {
  const { slot, generation } = report.machine;
  const machine = state.machines.get(machineKey(slot, generation));
  if (machine === undefined || isOver(state, machine, report.attempt)) {
    const current = state.slots.get(slot)?.generation;
    return refuse('generation-over', `${slot}@${generation} has been replaced and must stop`, current);
  }
  // A delayed report from before a reboot uses the same sequence numbers for other, older events.
  const isOutdated = report.lamport < (machine.eventLamport ?? 0);
  const fresh = fitting(
    report.events
      .filter((event) => !isOutdated && event.sequence > machine.eventsTaken)
      .sort((one, other) => one.sequence - other.sequence),
    Math.min(MAX_EVENT_CHARACTERS, allowedCharacters),
  );
  const eventsTaken = fresh.at(-1)?.sequence ?? machine.eventsTaken;
  const becomes = stateAfter(machine, report);
  const takesTags = !isOutdated && hasNewTags(state, report);
  const takesRequest = hasLaterRequest(state, report);
  const revision = revisionAfter(state, machine, report);
  const hasServed = servesFirstTime(machine, report);
  if (
    becomes === machine.state &&
    revision === machine.revision &&
    !takesTags &&
    !takesRequest &&
    !hasServed &&
    eventsTaken === machine.eventsTaken &&
    !hasMovedData(machine, report)
  )
    return { answer: { eventsTaken } };
  const { events, eventAtMs } = journalEventsOf(state, machine, fresh, now);
  const last = fresh.at(-1);
  const { emptyData: _, ...known } = machine;
  const failed = isUpdating(state.update)
    ? events.findLast((event) => event.kind === 'program-failed')
    : undefined;
  const changes: Change[] = [
    put.machine({
      ...known,
      ...defined({ emptyData: emptyDataAfter(machine, report), revision }),
      state: becomes,
      ...(hasServed && { hasServed }),
      ...(events.some(({ kind }) => kind === 'program-started') && { hasStarted: true }),
      ...(failed && { lastFailure: explainFailure(failed.data) }),
      eventsTaken,
      ...(last && { eventAtMs, eventLamport: Math.min(last.lamport, report.lamport) }),
      ...(takesTags && { eventLamport: report.lamport }),
    }),
    ...followProgram(state, machine, events, now),
    // In this commit, so that the node's disk has it before anyone sees the group ready.
    ...(hasServed ? followFounding(state, prefixOf(slot), now, slot) : []),
  ];
  // The tags come first, because the machine's new state may publish them.
  const taken = {
    ...(takesTags && { tags: report.tags }),
    ...(takesRequest && { desired: report.program!.desired }),
  };
  if (takesTags || takesRequest) changes.unshift(put.slot({ ...state.slots.get(slot)!, ...taken }));
  const wasStopped = isStop(state.slots.get(slot)?.desired);
  // The request is older than this cluster or its store, so the events lack it.
  if (takesRequest && isStop(report.program!.desired) !== wasStopped)
    events.push({ kind: wasStopped ? 'start-requested' : 'stop-requested', slot, generation, data: {} });
  if (becomes === 'serving' && machine.state !== 'serving') {
    events.push({ kind: 'node-serving', slot, generation, data: {} });
    const progress = reached(state, slot, generation, { servingMs: now }, now);
    changes.push(...progress.changes);
    events.push(...progress.events);
  }
  return { answer: { eventsTaken }, changes, events };
}

/** The entries of the journal for a machine's new events, and the time of the last one. */
function journalEventsOf(state: ClusterState, machine: MachineRow, fresh: Report['events'], now: number) {
  const { slot, generation, eventsTaken } = machine;
  const isBootstrap = state.slots.get(slot)?.role === 'bootstrap';
  const events: DecidedEvent[] = [];
  let eventAtMs = machine.eventAtMs ?? state.about.createdAtMs;
  // Readers trust the journal's types, so an event of a forged kind or with wrong data must not enter it.
  for (const { sequence: _, ageMs, ...event } of fresh.filter((each) => isNodeEvent(each, isBootstrap))) {
    // An age lacks the time that its report has taken. A fast report could thus date its events before those of a slow one.
    eventAtMs = Math.max(eventAtMs, Math.floor(now - (ageMs ?? 0)));
    events.push({ ...event, slot, generation, ...(ageMs !== undefined && { happenedAtMs: eventAtMs }) });
  }
  // This also counts the events that the agent dropped because its outbox was full.
  const lost = (fresh.at(-1)?.sequence ?? eventsTaken) - eventsTaken - events.length;
  if (lost > 0) events.push({ kind: 'events-lost', slot, generation, data: { count: lost } });
  return { events, eventAtMs };
}
