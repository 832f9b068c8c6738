/**
 * Takes the facts for `statusOf` from a cluster's events, and so finds the status of each node at any time.
 * It imports no schemas, which keeps zod out of the dashboard.
 */
import {
  crashLoop,
  endOfCrashLoop,
  missingStatus,
  type NodeFacts,
  type NodeStatus,
  statusOf,
} from '../cluster/node-status.ts';
import { runsProgram } from '../cluster/roles.ts';
import { faultKinds, needsRunningNode, stateDuring } from '../faults/kinds.ts';
import { firstLineOf, sentenceOf } from '../words.ts';
import type { Change, FaultSpan, Life, Story, StoryEvent } from './story.ts';

export interface StatusChange extends NodeStatus {
  readonly atMs: number;
  readonly generation: number;
}

/** By slot, oldest first. */
export type Statuses = ReadonlyMap<string, readonly StatusChange[]>;

export const statusAt = (changes: readonly StatusChange[] | undefined, timeMs: number) =>
  changes?.findLast(({ atMs }) => atMs <= timeMs);

const machineFacts: Record<Life, NodeFacts['machine']> = {
  starting: 'starting',
  joining: 'starting',
  ending: 'starting',
  serving: 'running',
  suspected: 'running',
  killed: 'killed',
  dead: 'dead',
  failed: 'dead',
  held: 'dead',
  stopped: 'removed',
  removed: 'removed',
};

/** An agent applies a fault within this time. */
const FAULT_DELAY_MS = 2_000;

type Step = { readonly atMs: number; readonly take?: (node: NodeHistory) => void };

/** `events` must be in order of time. Only a lasting cluster judges a program by its earlier failures. */
export function statusesOf(
  events: readonly StoryEvent[],
  story: Story,
  { isLasting = false } = {},
): Statuses {
  const eventsOf = Map.groupBy(events, ({ slot }) => slot);
  const hits = story.faults.flatMap((fault) => fault.slots.map((slot) => ({ slot, fault })));
  const hitsOf = Map.groupBy(hits, ({ slot }) => slot);
  const updates = events.filter(({ kind }) => kind === 'update-started' || kind === 'update-ended');
  const result = new Map<string, StatusChange[]>();
  // A node can be missing without ever having had a machine.
  const missing = events.flatMap(({ kind, slot }) => (kind === 'node-missing' ? slot : []));
  for (const slot of new Set([...story.lives.keys(), ...missing])) {
    const lives = story.lives.get(slot) ?? [];
    const own = [...(runsProgram(slot) ? updates : []), ...(eventsOf.get(slot) ?? [])];
    const steps: Step[] = [
      ...lives.map((change): Step => ({ atMs: change.atMs, take: (node) => node.live(change) })),
      ...(hitsOf.get(slot) ?? []).flatMap(({ fault }): Step[] => [
        { atMs: fault.fromMs, take: (node) => node.meet(fault) },
        { atMs: fault.untilMs },
      ]),
      ...own.map((event): Step => ({ atMs: event.atMs, take: (node) => node.read(event) })),
    ];
    steps.sort((one, other) => one.atMs - other.atMs);
    result.set(slot, changesOf(new NodeHistory(slot, isLasting), steps));
  }
  return result;
}

function changesOf(node: NodeHistory, steps: readonly Step[]): StatusChange[] {
  const changes: StatusChange[] = [];
  function note(atMs: number): void {
    const [next, last] = [node.statusAt(atMs), changes.at(-1)];
    if (next && (next.state !== last?.state || next.generation !== last.generation)) changes.push(next);
  }
  steps.forEach(({ atMs, take }, place) => {
    take?.(node);
    const nextMs = steps[place + 1]?.atMs ?? Infinity;
    if (nextMs === atMs) return;
    note(atMs);
    if (node.loopEndMs > atMs && node.loopEndMs < nextMs) note(node.loopEndMs);
  });
  return changes;
}

/** The state of the program on one machine, according to the events. */
interface Program {
  readonly generation: number;
  state: NonNullable<NodeFacts['program']>;
  /** The state to which it returns after a pause. */
  beforePause?: Program['state'];
  /** Whether its latest start still has processes, and whether that start has been ready. */
  isRunning?: boolean;
  wasReady?: boolean;
  /** The fault that will end this start, or that keeps the program down. */
  hit?: FaultSpan | undefined;
  /** A start has failed before it was ready, and none has been ready since. */
  hasFailed?: boolean;
  crashesAtMs: number[];
}

class NodeHistory {
  readonly #slot: string;
  readonly #isLasting: boolean;
  #life: Change | undefined;
  #program: Program = { generation: 0, state: 'starting', crashesAtMs: [] };
  /** A pause affects only the machine of its time. A cut also affects a replacement. */
  #faults: { readonly fault: FaultSpan; readonly generation: number | undefined }[] = [];
  #problem: string | undefined;
  /** The machine that the slot had at the latest stop, unless a start has followed. */
  #stoppedGeneration: number | undefined;
  /** The healings since the last replacement on request. */
  #deathsAtMs: number[] = [];
  #wasEvicted = false;
  #awaitsVersion = false;
  /** The event that has begun the node's open trouble. */
  #trouble: { readonly kind: string; readonly generation: number } | undefined;

  constructor(slot: string, isLasting: boolean) {
    this.#slot = slot;
    this.#isLasting = isLasting;
  }

  get loopEndMs(): number {
    return endOfCrashLoop([...this.#program.crashesAtMs, ...this.#deathsAtMs]);
  }

  statusAt(atMs: number): StatusChange | undefined {
    if (this.#trouble?.kind === 'node-missing')
      return { ...missingStatus, atMs, generation: this.#trouble.generation };
    if (this.#life === undefined) return undefined;
    const { life, generation } = this.#life;
    const trouble = this.#trouble?.generation === generation ? this.#trouble.kind : undefined;
    const { hasFailed } = this.#program;
    const isOverdue = trouble === 'node-overdue' && this.#program.state === 'starting' && !hasFailed;
    const state = isOverdue ? 'unready' : this.#program.state;
    this.#faults = this.#faults.filter(({ fault }) => atMs < fault.untilMs);
    const faults = this.#faults.filter((each) => (each.generation ?? generation) === generation);
    const status = statusOf({
      machine: machineFacts[life],
      program: runsProgram(this.#slot) ? state : undefined,
      problem: sentenceOf(this.#problem),
      isStopRequested: this.#stoppedGeneration !== undefined,
      keepsFailing: runsProgram(this.#slot) && this.#isLasting && (hasFailed || atMs < this.loopEndMs),
      faults: faults.map(({ fault }) => fault),
      isSuspected: life === 'suspected',
      isSilent: trouble === 'node-silent',
    });
    return { ...status, atMs, generation };
  }

  live(change: Change): void {
    if (this.#life?.life === 'removed') this.#deathsAtMs = [];
    this.#life = change;
    this.#enter(change.generation);
  }

  meet(fault: FaultSpan): void {
    const state = stateDuring(fault);
    const generation = state === 'paused' ? this.#life?.generation : undefined;
    if (state === 'paused' || state === 'cut off') this.#faults.push({ fault, generation });
    // A kill without an id ends the whole machine, and `Story` has that.
    if (fault.id === undefined || !runsProgram(this.#slot)) return;
    const program = this.#program;
    const isIdle =
      !program.isRunning && (program.state !== 'starting' || this.#stoppedGeneration !== undefined);
    if (isIdle && needsRunningNode(fault) && fault.disk !== 'lose' && !fault.power)
      fault.idle = [...(fault.idle ?? []), this.#slot];
    if (!faultKinds[fault.kind].kills) return;
    program.hit = fault;
    if (!program.isRunning && program.state !== 'starting') program.state = 'down';
  }

  read(event: StoryEvent): void {
    const { kind, data, generation = this.#program.generation } = event;
    if (kind === 'update-started' || kind === 'update-ended') this.#awaitsVersion = kind === 'update-started';
    else if (kind === 'node-silent' || kind === 'node-overdue' || kind === 'node-missing')
      this.#trouble = { kind, generation };
    else if (kind === 'trouble-ended') this.#endTrouble(event.atMs, generation);
    else if (kind === 'stop-requested') this.#stoppedGeneration = generation;
    else if (kind === 'start-requested') this.#startOnRequest();
    else if (kind === 'redeployment-accepted') this.#replace(event.atMs, data.cause);
    else if (generation < this.#program.generation) return;
    else if (kind === 'node-launch-failed') this.#problem = data.reason;
    else if (kind === 'node-dead') {
      this.#problem = data.evidence;
      this.#wasEvicted = data.isEvicted === true;
    } else if (kind.startsWith('program-')) {
      this.#enter(generation);
      this.#readProgram(event, this.#program);
    }
  }

  #endTrouble(atMs: number, generation: number): void {
    this.#trouble = undefined;
    this.#life ??= { atMs, life: 'removed', generation };
  }

  #enter(generation: number): void {
    if (generation <= this.#program.generation) return;
    this.#program = { generation, state: 'starting', crashesAtMs: [] };
    this.#problem = undefined;
  }

  #replace(atMs: number, cause: string): void {
    if (cause !== 'evidence' && cause !== 'silence') this.#deathsAtMs = [];
    else if (!this.#wasEvicted) this.#deathsAtMs = [...this.#deathsAtMs, atMs].slice(-crashLoop.crashes);
    this.#wasEvicted = false;
  }

  #startOnRequest(): void {
    const program = this.#program;
    const wasStopped = this.#stoppedGeneration !== undefined;
    this.#stoppedGeneration = undefined;
    if (program.isRunning) return;
    program.crashesAtMs = [];
    if (wasStopped) Object.assign(program, { state: 'starting', hasFailed: false });
    if (program.hit?.untilMs === program.hit?.fromMs) program.hit = undefined;
  }

  #readProgram({ kind, data, atMs }: StoryEvent, program: Program): void {
    const end = (state: Program['state'], problem?: string) => {
      Object.assign(program, { state: program.hit ? 'down' : state, isRunning: false, wasReady: false });
      this.#problem = problem;
    };
    if (kind === 'program-started') this.#start(program, atMs);
    else if (kind === 'program-ready') {
      Object.assign(program, { state: 'ready', isRunning: true, wasReady: true, hasFailed: false });
      this.#problem = undefined;
    } else if (kind === 'program-unready') {
      if (program.state !== 'exited' && program.state !== 'down') program.state = 'unready';
      this.#problem = data.reason;
    } else if (kind === 'program-paused')
      Object.assign(program, { state: 'paused', beforePause: program.state });
    else if (kind === 'program-resumed' && program.state === 'paused') program.state = program.beforePause!;
    else if (kind === 'program-exited') end('exited');
    else if (kind === 'program-stopped') end('starting');
    else if (kind === 'program-exited-by-fault') end('down');
    else if (kind === 'program-failed') {
      if (program.wasReady) program.crashesAtMs = [...program.crashesAtMs, atMs].slice(-crashLoop.crashes);
      program.hasFailed = !program.wasReady;
      end('failed', data.crash ?? firstLineOf(data.message));
    }
  }

  #start(program: Program, atMs: number): void {
    const { kind = 'restart', fromMs = 0, untilMs = 0 } = program.hit ?? {};
    // A start just after a fault that should hold the program has come before the fault's effect.
    const isAhead =
      kind !== 'restart' && atMs < fromMs + FAULT_DELAY_MS && (untilMs === fromMs || atMs < untilMs);
    if (!isAhead) program.hit = undefined;
    Object.assign(program, { state: 'starting', isRunning: true, wasReady: false });
    this.#problem = undefined;
    // No event says that an emptied disk has lost its stop, or that an update has reached this node. A start shows both.
    if (program.generation > (this.#stoppedGeneration ?? Infinity)) this.#stoppedGeneration = undefined;
    if (this.#awaitsVersion) Object.assign(program, { hasFailed: false, crashesAtMs: [] });
    this.#awaitsVersion = false;
  }
}
