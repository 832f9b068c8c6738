/**
 * Runs one seed of the safety search. The seed determines the cluster, the network and the faults. The run
 * checks all invariants until the faults have expired and the cluster has healed.
 */
import { ApiError, isUpdating } from '@skep/contract';
import {
  ClusterWorld,
  hasCopy,
  RandomStream,
  Simulation,
  safetyInvariants,
  updateInvariants,
  type Violation,
} from '@skep/sim';
import { planFaults, schedule, withUpdates } from './fault-plan.ts';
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
/** Shorter than on real runners, so that the faults meet more steps of an update. */
const updateTimes = { minReadyMs: 2_000, startMs: 120_000 };
/** Timeout for an update without faults. It allows for a slow launch of each machine. */
const UPDATE_MS = 600_000;
/** All seeds from this one have rolling updates. Below it, every tenth seed has them. */
const FIRST_UPDATE_SEED = 1_000_000;

export async function runSafety(seed: number, options: SafetyOptions = {}): Promise<SafetyResult> {
  // The first seeds of the planted faults were chosen with addresses that slots keep.
  const { planted, ownAddresses = planted === undefined && drawOwnAddresses(seed) } = options;
  const hasUpdates = planted?.startsWith('update-') ?? (seed % 10 === 9 || seed >= FIRST_UPDATE_SEED);
  const random = new RandomStream(seed, 'cluster');
  const [min, max] = [random.between(1, 40), random.between(1, 120)].sort((a, b) => a - b);
  const cluster = await ClusterWorld.create({
    seed,
    spec: {
      bootstrap: 3 + Math.floor(random.float() * 3),
      peers: hasUpdates ? 2 + Math.floor(random.float() * 5) : Math.floor(random.float() * 3),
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
      ...(hasUpdates && { updates: updateTimes }),
    },
    rows: { failureRate: random.chance(0.4) ? 0.02 : 0 },
    control: {
      restartMs: { kind: 'exponential', meanMs: 4_000, minMs: 100, maxMs: 20_000 },
      ...(random.chance(0.4)
        ? { latencyMs: { kind: 'exponential', meanMs: random.between(5, 150), maxMs: 2_000 } as const }
        : {}),
    },
    invariants: [...safetyInvariants(), ...(hasUpdates ? updateInvariants() : [])],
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
    const { updates } = cluster.fleet.options;
    if (updates) await this.#shareFile(seed);
    const faults = planFaults(seed, cluster.slots);
    const plan = updates ? withUpdates(faults, seed, cluster.slots) : faults;
    schedule(cluster, this.#operator, plan);
    for (const atMs of drawTests(seed, plan.endMs)) cluster.in(atMs, () => this.#operator.test());
    await this.#runFor(plan.endMs);
    if (cluster.violations.length > 0) return;
    cluster.log('FAULTS finished');
    if (updates && !(await this.#updateEnds())) return;
    if (!(await this.#healedWithin('every dead slot is filled once faults have ended', HEAL_MS))) return;
    if (updates) await this.#updateTheRest();
    await this.#runFor(QUIET_MS);
  }

  /** Shares a file and removes its seed, so that the peers' disks have the only copies. */
  async #shareFile(seed: number): Promise<void> {
    const { world, ledger, client, spec } = this.#cluster;
    const simulation = new Simulation(this.#cluster, { seed });
    // The simulated store can fail at random.
    const ignoreStoreError = (error: unknown) => {
      if (!(error instanceof ApiError) || error.problem?.code !== 'store-unavailable') throw error;
    };
    while (ledger.torrents.length === 0)
      await simulation.share({ sizeBytes: 100_000 }).catch(ignoreStoreError);
    await simulation.until(() => this.#copies() > 1);
    const params = { cluster: spec.name, slot: 'peer-1' };
    while (ledger.slots.has(params.slot) && !ledger.slots.get(params.slot)!.leaving)
      await world.complete(client.removeNode({ params })).catch(ignoreStoreError);
    await simulation.until(() => !ledger.slots.has(params.slot));
  }

  #copies(): number {
    const { fleet, ledger } = this.#cluster;
    return fleet.living().filter((machine) => ledger.torrents.some((file) => hasCopy(machine, file))).length;
  }

  /** Faults may stop an update. In the healed cluster, only the last copy of a file may stop the next one. */
  async #updateTheRest(): Promise<void> {
    const { ledger, fleet, monitor } = this.#cluster;
    const invariant = 'an update of a healed cluster replaces every old machine';
    const lastId = ledger.update?.id;
    const start = () => {
      if (ledger.update?.id !== lastId) return undefined;
      if (this.#operator.openRequests === 0) this.#operator.update({});
      return 'no update has started';
    };
    if (!(await this.#within(invariant, START_MS, start)) || !(await this.#updateEnds())) return;
    const { state, message = '' } = ledger.update!;
    if (this.#copies() < 2 && message.includes(' copy of ')) return;
    const old = fleet.living().filter(({ image }) => image < fleet.image);
    if (state !== 'complete' || old.length > 0)
      monitor.record(invariant, `the update is ${state}, and ${old.length} machines are old. ${message}`);
  }

  #updateEnds(): Promise<boolean> {
    return this.#within('an update ends once faults have ended', UPDATE_MS, () => {
      if (this.#operator.openRequests > 0) return 'a request of the operator has no response';
      const { update } = this.#cluster.ledger;
      return isUpdating(update) ? `the update still waits: ${update?.message}` : undefined;
    });
  }

  #healedWithin(invariant: string, withinMs: number): Promise<boolean> {
    return this.#within(invariant, withinMs, () => this.#operator.pendingGoal ?? this.#cluster.unhealed());
  }

  async #within(invariant: string, withinMs: number, missing: () => string | undefined): Promise<boolean> {
    const cluster = this.#cluster;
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
