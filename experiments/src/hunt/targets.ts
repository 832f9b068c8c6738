/** The nodes that a hunt may hit, and the times at which a fault may hit them. */
import {
  choiceRefusal,
  choicesOf,
  countActions,
  type Fault,
  faultDurationMs,
  firstTimeMs,
  HuntSettings,
  hasSeparateClients,
  isProcessFault,
  isTorrentPeer,
  memberOf,
  type NodeSelector,
  PROGRAM_STOP_MS,
  peerNames,
  roleOf,
  runsProgram,
  type ScenarioIssue,
  type ScenarioPlan,
  scriptFields,
  slotName,
  type TimelineEntry,
  wordOf,
} from '@skep/contract';

export type HuntPlan = ScenarioPlan & {
  readonly hunt: NonNullable<ScenarioPlan['hunt']> & { nodes: string | string[]; recoveryMs: number };
};

/** Fills in the settings that a hunt takes from the workload. Undefined if the scenario does not say enough for a hunt. */
export function huntPlanOf(plan: ScenarioPlan): HuntPlan | undefined {
  const { workload, hunt = HuntSettings.parse({}) } = plan;
  const {
    nodes = hasSeparateClients(plan) ? undefined : workload?.nodes,
    recoveryMs = workload?.recoveryMs,
  } = hunt;
  if (nodes === undefined || recoveryMs === undefined) return undefined;
  return { ...plan, hunt: { ...hunt, nodes, recoveryMs } };
}

/** A fault that a hunt has generated. */
export interface TimedFault {
  /** Stays the same while the timeline shrinks. */
  readonly id: number;
  readonly atMs: number;
  readonly fault: Fault;
}

/** A time during which no other fault may hit these nodes. */
interface Outage {
  readonly nodes: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Time for a program's processes to exist again, and for the control API to know that. */
const PROGRAM_START_MS = 2_000;

/** The nodes that exist when the run starts. */
export function allNodes({ cluster }: ScenarioPlan): string[] {
  const of = (role: 'bootstrap' | 'index') =>
    Array.from({ length: cluster[role] }, (_, index) => slotName(cluster, role, index + 1));
  return [...of('bootstrap'), ...of('index'), ...peerNames(cluster)];
}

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
      ...[slot, roleOf(slot), memberOf(plan.cluster, slot)?.group],
      roleOf(slot) === 'bootstrap' && 'leader',
      isTorrentPeer(slot) && (seeders.includes(slot) ? 'seeder' : 'leech'),
    ].some((word) => word && words.includes(word)),
  );
}

/** The time from a fault's start until its nodes can begin to recover. A program may ignore SIGTERM. */
export function lengthOf(fault: Pick<Fault, 'kind'> & { forMs?: number | undefined }): number {
  return faultDurationMs(fault) + (fault.kind === 'stop' ? PROGRAM_STOP_MS : 0);
}

function entryLength(plan: ScenarioPlan, { fault, churn, upgrade }: TimelineEntry): number {
  if (upgrade) return candidatesOf(plan, upgrade.nodes).length * (PROGRAM_STOP_MS + PROGRAM_START_MS);
  return fault ? lengthOf(fault) : (churn?.forMs ?? 0);
}

const timesOf = (entry: TimelineEntry) =>
  Array.from(
    { length: countActions(entry) },
    (_, round) => firstTimeMs(entry) + round * (entry.everyMs ?? 0),
  );

/** The time at which the generated faults and the file's own timeline are over. */
export function endOfFaults(plan: ScenarioPlan, faults: readonly TimedFault[]): number {
  return Math.max(
    ...[0, ...plan.content.map(({ atMs }) => atMs)],
    ...plan.timeline.map((entry) => timesOf(entry).at(-1)! + entryLength(plan, entry)),
    ...faults.map(({ atMs, fault }) => atMs + lengthOf(fault)),
  );
}

export class Targets {
  readonly plan: HuntPlan;
  /** The nodes of `hunt.nodes`. */
  readonly nodes: readonly string[];
  readonly arePrograms: boolean;
  /** The time that a node needs to come back after a fault. */
  readonly #startMs: number;
  readonly #planned: readonly Outage[];

  /** `startupMs` is the time that the cluster needed to start. A new machine needs about as long. */
  constructor(plan: HuntPlan, startupMs = 0) {
    this.plan = plan;
    this.nodes = candidatesOf(plan, plan.hunt.nodes);
    this.arePrograms = this.nodes.some(runsProgram);
    this.#startMs = this.arePrograms ? PROGRAM_START_MS : Math.ceil(startupMs / 1_000 + 1) * 1_000;
    this.#planned = plan.timeline.flatMap((entry) => {
      const { fault, leave, upgrade, script } = entry;
      const selector = fault?.nodes ?? leave ?? upgrade?.nodes ?? (script && scriptFields(script).nodes);
      const nodes = selector ? candidatesOf(plan, selector) : script ? this.nodes : [];
      const staysDown = leave ?? ((fault?.kind === 'crash' || fault?.kind === 'stop') && !fault.forMs);
      const lengthMs = staysDown ? Infinity : entryLength(plan, entry) + this.#startMs;
      return timesOf(entry).map((fromMs) => ({ nodes, fromMs, untilMs: fromMs + lengthMs }));
    });
  }

  /**
   * The first time from `fault.atMs` at which its nodes are up, and stay free of the file's own actions.
   * Infinity if there is none. `earlier` are the faults that start before it.
   */
  firstFreeTime({ atMs, fault }: Omit<TimedFault, 'id'>, earlier: readonly TimedFault[]): number {
    const lengthMs = lengthOf(fault) + this.#startMs;
    // The cluster may replace one of Skep's own nodes during any fault, and a pause needs a running machine.
    const mayBeReplaced = !this.arePrograms && fault.kind === 'pause';
    const outages = earlier
      .filter((each) => mayBeReplaced || isProcessFault(each.fault))
      .map((each) => ({
        nodes: mayBeReplaced ? this.nodes : each.fault.nodes,
        fromMs: 0,
        untilMs: each.atMs + lengthOf(each.fault) + this.#startMs + (mayBeReplaced ? this.#healMs : 0),
      }));
    return [...outages, ...this.#planned]
      .filter(({ nodes }) => nodes.some((slot) => fault.nodes.includes(slot)))
      .sort((one, other) => one.fromMs - other.fromMs)
      .reduce(
        (time, { fromMs, untilMs }) => (fromMs < time + lengthMs ? Math.max(time, untilMs) : time),
        atMs,
      );
  }

  get #healMs(): number {
    return 2 * this.plan.cluster.graceMs;
  }

  /** True if no fault hits a node that is down. `faults` must be in order of time. */
  allows(faults: readonly TimedFault[]): boolean {
    return faults.every((each, index) => this.firstFreeTime(each, faults.slice(0, index)) === each.atMs);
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
  plan.timeline.forEach(({ when }, index) => {
    if (when) add(['timeline', index, 'when'], 'a hunt must know the time of each action: use at or every');
  });
  plan.expect.metrics?.forEach(({ holds, untilMs, fromMs, withinMs }, index) => {
    const hasWindow = untilMs !== undefined || (typeof fromMs === 'number' && withinMs !== undefined);
    const message = 'a hunt judges this after the last fault: remove from and until, or use holds: always';
    if (hasWindow && holds !== 'always' && holds !== 'never') add(['expect', 'metrics', index], message);
  });
  return issues;
}
