/** Puts events into words. */

import { runsProgram } from '@skep/contract/cluster/roles';
import { type Statuses, statusAt } from '@skep/contract/events/node-statuses';
import { type FaultSpan, machineOf, type Story, type StoryEvent } from '@skep/contract/events/story';
import { faultWords, isProcessFault } from '@skep/contract/faults/kinds';
import { verdictWords } from '@skep/contract/study/command-state';
import { firstLineOf } from '@skep/contract/words';
import { countOf, formatDuration } from './format.ts';

/** A symbol. Each has its own shape, so that colour never has to carry a meaning alone. */
export type SignName =
  | 'lead'
  | 'ok'
  | 'dead'
  | 'gone'
  | 'doubt'
  | 'new'
  | 'cut'
  | 'done'
  | 'seed'
  | 'wait'
  | 'data';

export interface Line {
  readonly atMs: number;
  readonly sign: SignName;
  readonly text: string;
  /** The page shows a detail only on request. */
  readonly isDetail: boolean;
}

type Words = readonly [SignName, string];

/** Returns one line per event. `nameOf` returns the name of a torrent. */
export function linesOf(
  events: readonly StoryEvent[],
  story: Story,
  statuses: Statuses,
  nameOf: (infoHash: string) => string,
): Line[] {
  const told = new Set<string>();
  const context: Context = {
    nameOf,
    stateAt: (slot, atMs) => statusAt(statuses.get(slot), atMs)?.state,
    healed: new Map(
      story.healings.map((healing) => [`${healing.slot} ${healing.steps.serving}`, healing.fromMs]),
    ),
    faults: new Map(story.faults.map((fault) => [fault.id ?? `${fault.slots[0]} ${fault.fromMs}`, fault])),
    // Every ring member reports the same death, and the first report is enough.
    isFirst(key) {
      const isNew = !told.has(key);
      told.add(key);
      return isNew;
    },
    forget: (key) => told.delete(key),
  };
  return withElectionsInOrder(events).map((event) => {
    const words = wordsOf(event, context);
    const [sign, text] = words ?? ['ok', rawText(event)];
    return { atMs: event.atMs, sign, text, isDetail: words === undefined };
  });
}

interface Context {
  nameOf(infoHash: string): string;
  stateAt(slot: string, atMs: number): string | undefined;
  /** Maps "SLOT TIME" of each finished healing to its start. */
  readonly healed: ReadonlyMap<string, number>;
  /** The faults by their ids. A kill without an id has the key "SLOT TIME". */
  readonly faults: ReadonlyMap<string, FaultSpan>;
  isFirst(key: string): boolean;
  forget(key: string): boolean;
}

/** The form of `skep events`. */
function rawText({ slot, generation, kind, data }: StoryEvent): string {
  const facts = Object.entries(data).map(([name, value]) => `${name}=${value}`);
  return [...(slot ? [`${slot}@${generation}`] : []), kind, ...facts].join(' ');
}

/** `start` counts from 1 on each machine of a node. */
const isFirstStart = ({ generation = 1 }: StoryEvent, start: number) => generation === 1 && start === 1;

function wordsOf(event: StoryEvent, context: Context): Words | undefined {
  const { kind, slot, generation, data, atMs } = event;
  switch (kind) {
    case 'cluster-created':
      return ['new', 'The cluster was created.'];
    case 'run-judged':
      return [
        data.verdict === 'failed' ? 'dead' : 'gone',
        `The run ${verdictWords[data.verdict]}. ${data.reason}`,
      ];
    case 'cluster-deleting':
      return ['gone', 'The cluster is being deleted.'];
    case 'node-added':
      return ['new', `${slot} was added.`];
    case 'node-removed':
      return ['gone', `${slot} was removed.`];
    case 'node-silent':
      return ['doubt', `${slot} is silent: its reports are overdue.`];
    case 'node-overdue':
      return ['doubt', `${slot} needs too long for its start.`];
    case 'node-missing':
      return ['gone', `${slot} is missing, although the spec declares it.`];
    case 'trouble-ended':
      // A trouble also ends with the death of its machine.
      return context.stateAt(slot, atMs) === 'serving'
        ? ['ok', `${slot} is no longer ${data.trouble}.`]
        : undefined;
    case 'member-joined':
      return ['new', `${slot} has joined its group.`];
    case 'member-left':
      return ['gone', `${slot} has left its group.`];
    case 'store-outdated':
      return ['doubt', data.message];
    case 'member-change-failed':
      return ['dead', `${slot} could not join or leave. ${data.message}`];
    case 'lease-granted':
      context.isFirst(`term ${data.term}`);
      return ['lead', `${slot ?? 'The control API'} leads now, in term ${data.term}.`];
    case 'lease-lost':
      return ['doubt', `${slot} lost its lease.`];
    case 'election-started':
      // A delayed report can make an election seem to begin after its result.
      return data.phase === 'vote' && context.isFirst(`term ${data.term}`)
        ? ['ok', `${slot} asks the others for their votes.`]
        : undefined;
    case 'vote-granted':
      return ['ok', `${slot} votes for ${slotOf(data.candidate)} in term ${data.term}.`];
    case 'stop-requested':
      return ['gone', `${slot} is to stay stopped, as an operator has asked.`];
    case 'start-requested':
      return ['new', `An operator starts ${slot}.`];
    case 'node-killed':
      if (runsProgram(slot)) return ['dead', `The machine of ${slot} was killed.`];
      return faultLine(context.faults.get(`${slot} ${atMs}`)!, 0);
    case 'fault-injected':
      return faultLine(context.faults.get(data.fault)!, data.forMs);
    case 'fault-ended': {
      const fault = context.faults.get(data.fault);
      return (
        fault && ['ok', `A fault ${data.cancelled ? 'was ended early' : 'is over'}: ${faultLabel(fault)}.`]
      );
    }
    case 'member-suspected':
      return context.isFirst(`suspected ${data.member}`)
        ? ['doubt', `${slot} suspects ${slotOf(data.member)}: no answer.`]
        : undefined;
    case 'member-refuted':
      context.forget(`dead ${data.member}`);
      return context.forget(`suspected ${data.member}`)
        ? ['ok', `${slotOf(data.member)} answers again.`]
        : undefined;
    case 'member-dead':
      if (!context.isFirst(`dead ${data.member}`)) return undefined;
      return data.cause === 'silence'
        ? ['dead', `${slot} declares ${slotOf(data.member)} dead: it was silent for too long.`]
        : ['dead', `${slot} noticed that ${slotOf(data.member)} is dead.`];
    case 'node-dead':
      return context.isFirst(`dead ${slot}@${generation}`)
        ? ['dead', `${slot} has exited: ${data.evidence}.`]
        : undefined;
    case 'torrent-added':
      return ['seed', `${context.nameOf(data.infoHash)} was added.`];
    case 'torrent-removed':
      return ['gone', `${context.nameOf(data.infoHash)} was removed.`];
    case 'content-complete':
      return ['done', `${slot} has a verified copy of ${context.nameOf(data.infoHash)}.`];
    case 'peer-banned':
      return ['cut', `${slot} banned a peer. ${data.reason}`];
    case 'events-lost':
      return ['doubt', `${countOf(data.count, 'event')} of ${slot} did not arrive.`];
    default:
      return programWordsOf(event, context) ?? replacementWordsOf(event, context);
  }
}

function programWordsOf(event: StoryEvent, context: Context): Words | undefined {
  const { kind, slot, data } = event;
  switch (kind) {
    case 'program-event':
      return ['ok', `${slot} reports: ${data.message}`];
    case 'program-ready':
      if (!context.forget(`unready ${slot}`) && isFirstStart(event, data.start)) return undefined;
      return ['ok', `The program of ${slot} is ready again.`];
    case 'program-unready':
      context.isFirst(`unready ${slot}`);
      return ['doubt', `The program of ${slot} is not ready: ${data.reason}`];
    case 'program-killed':
      return ['dead', `The program of ${slot} did not end in time, so Skep killed it.`];
    case 'program-exited':
      return ['gone', `The program of ${slot} has finished.`];
    case 'program-exited-by-fault':
      return ['dead', `The program of ${slot} has exited, as its fault had declared.`];
    case 'fault-started':
    case 'fault-finished': {
      if (data.problem) return ['doubt', `Fault ${data.fault} had a problem on ${slot}. ${data.problem}`];
      const fault = kind === 'fault-finished' ? context.faults.get(data.fault) : undefined;
      const text = `The ${fault?.kind} fault is over on ${slot}.`;
      return fault && isProcessFault(fault) ? ['ok', text] : undefined;
    }
    case 'program-failed':
      return ['dead', [firstLineOf(data.message), data.crash].filter(Boolean).join(' ')];
    default:
      return undefined;
  }
}

function replacementWordsOf(event: StoryEvent, context: Context): Words | undefined {
  const { kind, slot, generation, data, atMs } = event;
  switch (kind) {
    case 'spec-changed':
      return ['new', `The cluster got version ${data.version} of its spec.`];
    case 'update-started':
      return ['new', `Rolling update ${data.update} will change ${countOf(data.machines, 'node')}.`];
    case 'update-ended':
      if (data.state === 'failed')
        return ['dead', `Rolling update ${data.update} has stopped. ${data.message}`];
      return ['ok', `Rolling update ${data.update} is ${data.state}.`];
    case 'redeployment-accepted':
      return ['new', `${requesterOf(data.by)} asked for a new ${slot}.`];
    case 'redeployment-refused':
      return data.code === 'budget-exhausted' && context.isFirst(`refused ${slot}@${generation}`)
        ? ['doubt', `${slot} must wait: there were too many replacements in the last minute.`]
        : undefined;
    case 'redeployment-cancelled':
      return ['gone', `The replacement of ${slot} was cancelled.`];
    case 'generation-gone':
      return ['gone', `The old ${slot} is gone for certain.`];
    case 'node-launched':
      return generation > 1 ? ['new', `A new machine runs for ${slot}.`] : undefined;
    case 'node-launch-failed':
      return ['dead', `${slot} could not start${data.reason ? `: ${data.reason}` : ''}.`];
    case 'node-serving': {
      const fromMs = context.healed.get(`${slot} ${atMs}`);
      if (fromMs === undefined) return undefined;
      if (context.stateAt(slot, atMs) === 'stopped')
        return ['gone', `${slot} has a new machine, and stays stopped.`];
      return ['ok', `${slot} serves again after ${formatDuration(atMs - fromMs)}.`];
    }
    default:
      return undefined;
  }
}

const slotOf = (machine: string) => machineOf(machine).slot;

function requesterOf(name: string): string {
  if (name.includes('@')) return slotOf(name);
  return name === 'watchdog' ? 'The control API' : name === 'operator' ? 'An operator' : 'A fault';
}

const MAX_LISTED_NODES = 16;

function faultLine(fault: FaultSpan, forMs: number): Words {
  const { hitLeader, idle = [] } = fault;
  const slots = fault.slots.filter((slot) => !idle.includes(slot));
  const namesOf = (all: readonly string[]) =>
    all.length > MAX_LISTED_NODES ? countOf(all.length, 'node') : all.join(', ');
  const subject =
    slots.length > 1 ? `${namesOf(slots)} were` : `${slots[0]}${hitLeader ? ', the leader,' : ''} was`;
  const duration = forMs > 0 ? ` for ${formatDuration(forMs)}` : '';
  const sentences = [
    slots.length > 0 && `${subject} ${faultWords(fault)}${duration}.`,
    idle.length > 0 && `A ${fault.kind} fault found no running program on ${namesOf(idle)}.`,
  ];
  return [slots.length === 0 ? 'doubt' : forMs > 0 ? 'cut' : 'dead', sentences.filter(Boolean).join(' ')];
}

/** A short label for the timeline, such as "Leader killed". */
export function faultLabel(fault: FaultSpan): string {
  const { hitLeader, idle = [] } = fault;
  const slots = fault.slots.filter((slot) => !idle.includes(slot));
  if (slots.length === 0) return `A ${fault.kind} without effect`;
  const subject = slots.length > 1 ? countOf(slots.length, 'node') : hitLeader ? 'Leader' : slots[0];
  return `${subject} ${faultWords(fault)}`;
}

const electionSteps: readonly string[] = ['election-started', 'vote-granted', 'elected', 'lease-granted'];

export const isAboutLeader = ({ kind }: StoryEvent) => electionSteps.includes(kind) || kind === 'lease-lost';

/**
 * The steps of one election are milliseconds apart, and their times are not that exact. This sorts them by their Lamport
 * time, so that a vote never comes before the request for it. Each place in the list keeps its time.
 */
function withElectionsInOrder(events: readonly StoryEvent[]): StoryEvent[] {
  type Step = StoryEvent & { readonly lamport?: number; readonly data: { readonly term?: number } };
  const isStep = (event: StoryEvent): event is Step => electionSteps.includes(event.kind);
  const steps = events.filter(isStep).sort((one, other) => (one.lamport ?? 0) - (other.lamport ?? 0));
  const byTerm = Map.groupBy(steps, ({ data }) => data.term);
  return events.map((event) =>
    isStep(event) ? { ...byTerm.get(event.data.term)!.shift()!, atMs: event.atMs } : event,
  );
}
