/** The nodes that a hunt may hit, and the times at which a fault may hit them. */
import {
  choiceRefusal,
  choicesOf,
  countActions,
  DEFAULT_MESSAGE_RECOVERY_MS,
  type Fault,
  faultDurationMs,
  firstTimeMs,
  HuntSettings,
  hasSeparateClients,
  initialEdges,
  initialGraphNodes,
  interrupts,
  isCheck,
  isPathFault,
  isTorrentPeer,
  type Layout,
  measuredGroupOf,
  membersOf,
  type NodeSelector,
  neighboursByNode,
  otherSideOf,
  PROGRAM_STOP_MS,
  prefixOf,
  programTimesOf,
  recoveryOf,
  roleOf,
  runsProgram,
  type ScenarioIssue,
  type ScenarioPlan,
  scriptFields,
  stateDuring,
  type TimelineEntry,
  wordOf,
} from '@skep/contract';

export type HuntPlan = ScenarioPlan & {
  readonly hunt: NonNullable<ScenarioPlan['hunt']> & { nodes: string | string[] };
  readonly recoveryMs: number;
};

/** Fills in the settings that a hunt takes from `workload` or `messages`. Undefined if the scenario does not say enough for a hunt. */
export function huntPlanOf(plan: ScenarioPlan): HuntPlan | undefined {
  const { workload, messages, hunt = HuntSettings.parse({}) } = plan;
  const storeNodes = hasSeparateClients(plan) ? undefined : workload?.nodes;
  const recoveryMs = recoveryOf(plan) ?? (messages && DEFAULT_MESSAGE_RECOVERY_MS);
  const { nodes = storeNodes ?? messages?.nodes } = hunt;
  if (nodes === undefined || recoveryMs === undefined) return undefined;
  return { ...plan, recoveryMs, hunt: { ...hunt, nodes } };
}

/** A fault that a hunt has generated. */
export interface TimedFault {
  /** Stays the same while the timeline shrinks. */
  readonly id: number;
  readonly atMs: number;
  /** A `HuntFaultKind`, or the name of a custom fault. */
  readonly kind: string;
  readonly fault: Fault;
  /** The faults that hit each node in turn share this name. Shrinking treats them as one. */
  readonly turn?: string | undefined;
  /** A metric such as `store.isLeader`. The fault then hits the node at which that is highest, instead of its own node. */
  readonly role?: string | undefined;
  /** A node. `atMs` then counts from the moment at which the last stage of the run begins to change that node. */
  readonly during?: string | undefined;
}

/** An entry of `hunt.actions`, by its position there. */
interface TimedAction {
  readonly id: number;
  readonly atMs: number;
  readonly action: number;
}

export type Timed = TimedFault | TimedAction;

export const faultsIn = (timeline: readonly Timed[]): TimedFault[] =>
  timeline.filter((each) => 'fault' in each);

/** Whether the faults happen during an update. Either all of a timeline do, or none. */
export const isDuringUpdate = (timeline: readonly Timed[]): boolean =>
  faultsIn(timeline).some(({ during }) => during !== undefined);

/** Splits a timeline into single entries, and the series that hit each node in turn. */
export function unitsOf(timeline: readonly Timed[]): Timed[][] {
  return [...Map.groupBy(timeline, (each) => ('turn' in each && each.turn) || each.id).values()];
}

/** A time during which no other fault may hit these nodes. */
interface Outage {
  readonly nodes: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
  /** True if the nodes have left, so that no fault may even name them. */
  readonly areGone?: boolean;
}

/** Time for a program's processes to exist again, and for the control API to know that. */
const PROGRAM_START_MS = 2_000;

/** A cache, because a hunt asks for each node of each fault that it tries. */
const knownGroups = new WeakMap<Layout, ReadonlyMap<string, string>>();

/** By slot: the group of each of `allNodes`. */
function groupsBySlot({ cluster, next = cluster }: ScenarioPlan): ReadonlyMap<string, string> {
  if (!knownGroups.has(cluster)) {
    const staying = new Set(membersOf(next).map(({ slot }) => slot));
    const members = membersOf(cluster).filter(({ slot }) => staying.has(slot));
    knownGroups.set(cluster, new Map(members.map(({ slot, group }) => [slot, group])));
  }
  return knownGroups.get(cluster)!;
}

/** The word for a node's group in a scenario. If the cluster declares no groups, that is the node's role. */
export function groupOf(plan: ScenarioPlan, slot: string): string {
  const group = groupsBySlot(plan).get(slot);
  return (group && measuredGroupOf(plan.cluster, { group })) ?? prefixOf(slot);
}

/** The nodes that exist when the run starts, without those that its update removes. */
export const allNodes = (plan: ScenarioPlan): string[] => [...groupsBySlot(plan).keys()];

/** The nodes that a selector may select. For a random choice or a leader, these are all candidates. */
export function candidatesOf(plan: ScenarioPlan, selector: NodeSelector): string[] {
  const all = allNodes(plan);
  const peers = all.filter(isTorrentPeer);
  const seeders = plan.content.flatMap(({ seeders: each }) =>
    typeof each === 'number' ? peers.slice(0, each) : each,
  );
  const words = choicesOf(selector).map(wordOf);
  return all.filter((slot) =>
    [
      slot,
      roleOf(slot),
      groupOf(plan, slot),
      roleOf(slot) === 'bootstrap' && 'leader',
      isTorrentPeer(slot) && (seeders.includes(slot) ? 'seeder' : 'leech'),
    ].some((word) => word && words.includes(word)),
  );
}

/** The time from a fault's start until its nodes can begin to recover. A program may ignore SIGTERM. */
export function lengthOf(
  fault: Pick<Fault, 'kind'> & { forMs?: number | undefined },
  stopMs = PROGRAM_STOP_MS,
): number {
  return faultDurationMs(fault) + (fault.kind === 'stop' ? stopMs : 0);
}

function entryLength(plan: ScenarioPlan, { fault, churn }: TimelineEntry): number {
  const { stopMs } = programTimesOf(plan.cluster);
  return fault ? lengthOf(fault, stopMs) : (churn?.forMs ?? 0);
}

const timesOf = (entry: TimelineEntry) =>
  Array.from(
    { length: countActions(entry) },
    (_, round) => firstTimeMs(entry) + round * (entry.everyMs ?? 0),
  );

/** The entries of the file's own timeline, without the checks at the end. */
export const timedEntries = ({ timeline }: ScenarioPlan): TimelineEntry[] =>
  timeline.filter((entry) => !isCheck(entry));

const entryOf = (plan: HuntPlan, each: Timed): TimelineEntry =>
  'fault' in each ? ({ fault: each.fault } as TimelineEntry) : plan.hunt.actions![each.action]!;

/** The time at which the generated timeline and the file's own are over. */
export function endOfTimeline(plan: HuntPlan, timeline: readonly Timed[]): number {
  return Math.max(
    0,
    ...timedEntries(plan).map((entry) => timesOf(entry).at(-1)! + entryLength(plan, entry)),
    ...timeline.map((each) => each.atMs + entryLength(plan, entryOf(plan, each))),
  );
}

export class Targets {
  readonly plan: HuntPlan;
  /** The nodes of `hunt.nodes`. */
  readonly nodes: readonly string[];
  readonly arePrograms: boolean;
  /** True if the cluster has further nodes, such as clients or a coordinator. */
  readonly hasOtherGroups: boolean;
  /** The metrics that single out one of these nodes, such as `store.isLeader`. */
  readonly roles: readonly string[];
  /** The time that a node needs to come back after a fault. */
  readonly #startMs: number;
  readonly #planned: readonly Outage[];
  readonly #graphNodes: ReadonlySet<string>;
  readonly #neighbours: ReturnType<typeof neighboursByNode>;
  readonly #candidates = new Map<string, readonly string[]>();

  /**
   * `startupMs` is the time that the cluster needed to start. A new machine needs about as long.
   * `runSeed` decides the edges of a random topology.
   */
  constructor(plan: HuntPlan, startupMs = 0, roles: readonly string[] = [], runSeed = '1') {
    const spec = { ...plan.cluster, network: plan.network };
    this.#graphNodes = new Set(initialGraphNodes(spec));
    this.#neighbours = neighboursByNode(initialEdges(spec, runSeed));
    this.plan = plan;
    this.nodes = candidatesOf(plan, plan.hunt.nodes);
    this.arePrograms = this.nodes.some(runsProgram);
    this.hasOtherGroups = allNodes(plan).length > this.nodes.length;
    this.roles = roles.filter((metric) => [plan.hunt.nodes].flat().includes(metric.split('.')[0]!));
    this.#startMs = this.arePrograms ? PROGRAM_START_MS : Math.ceil(startupMs / 1_000 + 1) * 1_000;
    this.#planned = timedEntries(plan).flatMap((entry) => {
      // A script of the file's own timeline must succeed, so no fault may disturb it.
      const scripted =
        entry.script && candidatesOf(plan, scriptFields(entry.script).nodes ?? plan.hunt.nodes);
      return timesOf(entry).map((atMs) => ({
        ...this.#outageOf(entry, atMs),
        ...(scripted && { nodes: scripted }),
      }));
    });
  }

  /** Keeps each answer, because shrinking asks for the same few selectors thousands of times. */
  #candidatesOf(selector: NodeSelector): readonly string[] {
    const key = JSON.stringify(selector);
    if (!this.#candidates.has(key)) this.#candidates.set(key, candidatesOf(this.plan, selector));
    return this.#candidates.get(key)!;
  }

  #outageOf(entry: TimelineEntry, fromMs: number): Outage {
    const { fault, leave, churn } = entry;
    const nodes = this.#candidatesOf(fault?.nodes ?? leave ?? churn?.group ?? []);
    const staysDown =
      leave ??
      churn?.arriveEveryMs ??
      (fault && stateDuring({ kind: fault.kind }) === 'down' && faultDurationMs(fault) === 0);
    const untilMs = staysDown ? Infinity : fromMs + entryLength(this.plan, entry) + this.#startMs;
    return { nodes, fromMs, untilMs, areGone: leave !== undefined };
  }

  /** The nodes of the hunt that are in a group with one of `slots`. Without a group, a node's role counts. */
  groupsOf(slots: readonly string[]): string[] {
    const groups = new Set(slots.map((slot) => groupOf(this.plan, slot)));
    return this.nodes.filter((slot) => groups.has(groupOf(this.plan, slot)));
  }

  /** Whether the initial topology lets `slot` reach any of the `others`. */
  reachesAny(slot: string, others: readonly string[]): boolean {
    if (!this.#graphNodes.has(slot)) return true;
    return others.some((other) => !this.#graphNodes.has(other) || this.#neighbours.get(slot)?.has(other));
  }

  /** False for a network fault between nodes that have no edge. */
  hasEffect(fault: Fault): boolean {
    const others = isPathFault(fault) && otherSideOf(fault);
    return !others || fault.nodes.some((slot) => this.reachesAny(slot, others));
  }

  /** When the nodes of an entry can begin to recover. */
  endOf(each: Timed): number {
    return each.atMs + entryLength(this.plan, entryOf(this.plan, each));
  }

  /**
   * The first time from `wanted.atMs` at which its nodes are up, and stay free of the file's own actions.
   * Infinity if there is none. `earlier` are the entries that start before it.
   */
  firstFreeTime(wanted: Timed, earlier: readonly Timed[]): number {
    const entry = entryOf(this.plan, wanted);
    const own = this.#outageOf(entry, 0);
    // The cluster may replace one of Skep's own nodes during any fault, and a pause needs a running machine.
    const mayBeReplaced = !this.arePrograms && entry.fault?.kind === 'pause';
    const outages = earlier.flatMap((each): Outage[] => {
      const outage = { ...this.#outageOf(entryOf(this.plan, each), each.atMs), fromMs: 0 };
      if (mayBeReplaced) return [{ ...outage, nodes: this.nodes, untilMs: outage.untilMs + this.#healMs }];
      if (!('fault' in each)) return [outage];
      // The command that ends a custom fault would also end a second one of that name.
      const isSameCustom = each.fault.kind === 'custom' && 'kind' in wanted && wanted.kind === each.kind;
      return interrupts(each.fault) || isSameCustom
        ? [{ ...outage, ...(each.role && { nodes: this.nodes }) }]
        : [];
    });
    const { from = [], with: others = [] } = (entry.fault ?? {}) as {
      from?: NodeSelector;
      with?: NodeSelector;
    };
    const named = [...own.nodes, ...this.#candidatesOf(from), ...this.#candidatesOf(others)];
    return [...outages, ...this.#planned]
      .filter(({ nodes, areGone }) => nodes.some((slot) => (areGone ? named : own.nodes).includes(slot)))
      .sort((one, other) => one.fromMs - other.fromMs)
      .reduce(
        (time, { fromMs, untilMs }) => (fromMs < time + own.untilMs ? Math.max(time, untilMs) : time),
        wanted.atMs,
      );
  }

  get #healMs(): number {
    return 2 * this.plan.cluster.graceMs;
  }

  /** True if each fault has an effect, and no entry hits a node that is down. `timeline` must be in order of time. */
  allows(timeline: readonly Timed[]): boolean {
    if (!faultsIn(timeline).every(({ fault }) => this.hasEffect(fault))) return false;
    // Only the run knows the times of these faults. It lets each wait for its nodes.
    if (isDuringUpdate(timeline)) return true;
    return timeline.every((each, index) => this.firstFreeTime(each, timeline.slice(0, index)) === each.atMs);
  }
}

/** The mistakes that keep a hunt from running a scenario. */
export function huntIssues(plan: HuntPlan): ScenarioIssue[] {
  const issues: ScenarioIssue[] = [];
  const add = (path: ScenarioIssue['path'], message: string) => issues.push({ path, message });
  for (const word of [plan.hunt.nodes].flat()) {
    const refusal = choiceRefusal(word, plan.cluster);
    if (refusal !== undefined) add(['hunt', 'nodes'], refusal);
    else if (word === 'leader' || candidatesOf(plan, word).length === 0)
      add(['hunt', 'nodes'], `${word} names no fixed nodes: name a group, a role or a node`);
  }
  const nodes = candidatesOf(plan, plan.hunt.nodes);
  const isMixed = new Set(nodes.map(runsProgram)).size > 1;
  if (isMixed) add(['hunt', 'nodes'], 'name either programs or BitTorrent nodes, but not both');
  const { loseDisks, faults = ['crash'] } = plan.hunt;
  if (loseDisks && !faults.includes('crash'))
    add(['hunt', 'loseDisks'], 'only a crash loses a disk: add crash to faults, or remove this field');
  if (!nodes.some(runsProgram) && faults.some((each) => typeof each === 'object'))
    add(
      ['hunt', 'faults'],
      'a fault of your own reaches only programs: name a group that has a command in nodes',
    );
  if (plan.next && !nodes.some(runsProgram))
    add(
      ['update'],
      'a hunt rehearses only the update of programs: name a group that has a command in hunt.nodes',
    );
  plan.timeline.forEach(({ when, update }, index) => {
    if (update) add(['timeline', index, 'update'], 'a hunt chooses the stages itself: remove this entry');
    if (when) add(['timeline', index, 'when'], 'a hunt must know the time of each action: use at or every');
  });
  plan.expect.metrics?.forEach(({ holds, untilMs, fromMs, withinMs }, index) => {
    const hasWindow = untilMs !== undefined || (typeof fromMs === 'number' && withinMs !== undefined);
    const message = 'a hunt judges this after the last fault: remove from and until, or use holds: always';
    if (hasWindow && holds !== 'always' && holds !== 'never') add(['expect', 'metrics', index], message);
  });
  return issues;
}
