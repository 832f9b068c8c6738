/**
 * Runs one seed of the safety search. The seed determines the cluster, the network and the faults. The run
 * checks all invariants until the faults have expired and the cluster has healed.
 */
import { ClusterWorld, RandomStream, safetyInvariants, type Violation } from '@skep/sim';
import { planFaults, schedule } from './fault-plan.ts';
import { Operator } from './operator.ts';
import { type Planted, plants } from './planted.ts';

export interface SafetyOptions {
  /** A safety rule to disable, to test that the invariants notice. */
  readonly planted?: Planted;
  /** Whether each machine gets its own address. By default, the seed decides. */
  readonly ownAddresses?: boolean;
}

export interface SafetyResult {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** The trace hash. Identical runs have the same hash. */
  readonly hash: string;
  readonly virtualMs: number;
  readonly redeployments: number;
  readonly launches: number;
  /** The log of the run, one line per event. */
  readonly story: readonly string[];
}

/** Timeout for the cluster to start. It allows for slow and failed launches. */
const START_MS = 90_000;
/**
 * Timeout for healing after the last fault. It allows for the join timeout, backoff and the redeployment
 * budget.
 */
const HEAL_MS = 240_000;
/** How long to keep checking invariants after the cluster has healed. */
const QUIET_MS = 5_000;
const POLL_MS = 200;

export async function runSafety(seed: number, options: SafetyOptions = {}): Promise<SafetyResult> {
  // The first seeds of the planted faults were chosen with addresses that slots keep.
  const { planted, ownAddresses = planted === undefined && drawOwnAddresses(seed) } = options;
  const random = new RandomStream(seed, 'cluster');
  const [min, max] = [random.between(1, 40), random.between(1, 120)].sort((a, b) => a - b);
  const cluster = await ClusterWorld.create({
    seed,
    spec: {
      bootstrap: 3 + Math.floor(random.float() * 3),
      peers: Math.floor(random.float() * 3),
      index: drawIndex(seed),
      redeploymentsPerSlot: 2 + Math.floor(random.float() * 3),
      graceMs: Math.round(random.between(3_000, 9_000)),
    },
    network: {
      latencyMs: { minMs: min!, maxMs: max! },
      jitterMs: random.between(0, 20),
      udpLossRate: random.chance(0.6) ? random.between(0, 0.3) : 0,
      udpDuplicateRate: random.chance(0.3) ? 0.05 : 0,
    },
    fleet: {
      launchFailureRate: random.chance(0.5) ? 0.15 : 0,
      unknownOutcomeRate: random.chance(0.5) ? 0.2 : 0,
      bootMs: random.chance(0.3)
        ? { kind: 'log-normal', medianMs: 4_000, sigma: 0.8, maxMs: 40_000 }
        : [50, 1_500],
      exitReportMs: random.chance(0.3)
        ? { kind: 'exponential', meanMs: 5_000, minMs: 20, maxMs: 30_000 }
        : [20, 2_000],
      stopMs: random.chance(0.5) ? [0, 5_000] : [0, 0],
      clockSkewMs: 300_000,
      ownAddresses,
    },
    rows: { failureRate: random.chance(0.4) ? 0.02 : 0 },
    control: {
      restartMs: { kind: 'exponential', meanMs: 4_000, minMs: 100, maxMs: 20_000 },
      ...(random.chance(0.4)
        ? { latencyMs: { kind: 'exponential', meanMs: random.between(5, 150), maxMs: 2_000 } as const }
        : {}),
    },
    invariants: safetyInvariants(),
    ...(planted === undefined ? {} : { hooks: plants[planted] }),
  });
  const search = new SafetySearch(cluster);
  await search.run(seed);
  return {
    seed,
    violations: cluster.violations,
    hash: cluster.world.traceHash(),
    virtualMs: cluster.nowMs,
    redeployments: cluster.ledger.events.filter(({ kind }) => kind === 'redeployment-accepted').length,
    launches: cluster.fleet.all().length,
    story: cluster.story,
  };
}

/**
 * Picks the number of index nodes. A separate random stream keeps the other choices of saved seeds unchanged.
 */
function drawIndex(seed: number): number {
  const random = new RandomStream(seed, 'index nodes');
  return random.chance(0.25) ? 1 + Math.floor(random.float() * 2) : 0;
}

/** Picks whether each machine gets its own address, also from a separate stream. */
function drawOwnAddresses(seed: number): boolean {
  return new RandomStream(seed, 'addresses').chance(0.25);
}

/** Picks the start times of self-tests, also from a separate stream. Most runs have none. */
function drawTests(seed: number, endMs: number): readonly number[] {
  const random = new RandomStream(seed, 'self-tests');
  const count = random.chance(0.25) ? 1 + Math.floor(random.float() * 4) : 0;
  return Array.from({ length: count }, () => random.between(0, endMs));
}

class SafetySearch {
  readonly #cluster: ClusterWorld;
  readonly #operator: Operator;

  constructor(cluster: ClusterWorld) {
    this.#cluster = cluster;
    this.#operator = new Operator(cluster);
  }

  async run(seed: number): Promise<void> {
    const cluster = this.#cluster;
    if (!(await this.#healedWithin('every slot is filled at startup', START_MS))) return;
    const plan = planFaults(seed, cluster.slots);
    schedule(cluster, this.#operator, plan);
    for (const atMs of drawTests(seed, plan.endMs)) cluster.in(atMs, () => this.#operator.test());
    await this.#runFor(plan.endMs);
    if (cluster.violations.length > 0) return;
    cluster.log('FAULTS finished');
    if (!(await this.#healedWithin('every dead slot is filled once faults have ended', HEAL_MS))) return;
    await this.#runFor(QUIET_MS);
  }

  async #healedWithin(invariant: string, withinMs: number): Promise<boolean> {
    const cluster = this.#cluster;
    const missing = () => this.#operator.pendingGoal ?? cluster.unhealed();
    const deadlineMs = cluster.nowMs + withinMs;
    while (cluster.violations.length === 0 && missing() !== undefined) {
      if (cluster.nowMs >= deadlineMs) {
        cluster.monitor.record(invariant, `after ${withinMs} ms ${missing()}`);
        return false;
      }
      await this.#runFor(POLL_MS);
    }
    return cluster.violations.length === 0;
  }

  /** Stops at the first violation, because later ones are usually its consequences. */
  async #runFor(durationMs: number): Promise<void> {
    const { world, violations, nowMs } = this.#cluster;
    await world.run({ untilMs: nowMs + durationMs, until: () => violations.length > 0 });
  }
}
