/**
 * The `sim` runner, which runs a scenario in a new simulated world. The control API, agents and experiment
 * driver run production code. Network, disks, time and randomness are simulated, so a seed always repeats the
 * same run.
 */
import {
  type ApiClient,
  CONTROL_API_NODE,
  controlApiMember,
  type Fault,
  isPathFault,
  otherSideOf,
  type RunEvent,
  type RunRecord,
  type RunSample,
  type ScenarioPlan,
} from '@skep/contract';
import {
  type ContentPort,
  collectorProblem,
  describeContent,
  type ExperimentProgress,
  runExperiment,
} from '@skep/experiments';
import { CONTROL_ADDRESS } from '../cluster/control-plane.ts';
import { ClusterWorld, fleetPresets, safetyInvariants } from '../cluster/index.ts';
import type { TraceEntry } from '../host/index.ts';
import { linkOptions, networkOptions } from './network.ts';

export interface SimRunOptions {
  readonly seed: string;
  readonly version: string;
  /** Imitates the machines of a real runner. It replaces the scenario's `sim` settings. */
  readonly fleet?: keyof typeof fleetPresets;
  /** Aborts the run, which then rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** All callbacks run between batches of simulated events, so they may do real I/O. */
  readonly onEvent: (event: RunEvent) => void;
  readonly onSample: (sample: RunSample) => void;
  readonly onProgress: (progress: SimProgress) => void;
  /** Receives the results so far, before an aborted run rejects. */
  readonly onInterrupt?: (record: RunRecord) => void;
  /** Receives all network traffic, process starts and process exits. */
  readonly onTrace?: (entry: TraceEntry) => void;
  /** Returns the experiment's client of the control API. Tests use it to sabotage the platform. */
  readonly connect?: (cluster: ClusterWorld) => ApiClient;
}

export interface SimProgress extends Partial<ExperimentProgress> {
  /** Time since the simulation started. */
  readonly virtualMs: number;
  readonly events: number;
}

/** Number of simulated events between callbacks. A batch takes a few tens of real milliseconds. */
const EVENTS_PER_BATCH = 20_000;
/** A batch also ends after this many samples. They are slow to take, and Ctrl-C works only between batches. */
const SAMPLES_PER_BATCH = 200;
const CONTENT_ROOT = '/content';
const CLUSTER_NAME = 'run';
/** Extra time for which a node counts as impaired, because a fault reaches it with a delay. */
const FAULT_SLACK_MS = 5_000;

/**
 * Runs a scenario. Rejects if the signal aborts, or if simulated code throws an uncaught error or bypasses
 * the Host interface.
 */
export async function runInSim(plan: ScenarioPlan, options: SimRunOptions): Promise<RunRecord> {
  const outbox = new Outbox(options);
  const cluster = await openWorld(plan, options, outbox);
  const { world } = cluster;
  const interruption = new AbortController();
  const experiment = runExperiment(
    plan,
    {
      api: options.connect?.(cluster) ?? cluster.client,
      clock: cluster.control.adminHost.clock,
      compute: cluster.control.adminHost.compute,
      content: contentIn(cluster, options.seed),
      listener: outbox,
      readDetail: (infoHash) => cluster.control.inspectSwarm(CLUSTER_NAME, infoHash),
      violations: () => cluster.violations,
      onFault: (fault) => noteImpaired(cluster, fault),
    },
    {
      seed: options.seed,
      runner: 'sim',
      version: options.version,
      cluster: CLUSTER_NAME,
      slowMachines: options.fleet === 'aws',
      signal: interruption.signal,
    },
  );
  let isSettled = false;
  const settle = () => {
    isSettled = true;
  };
  experiment.then(settle, settle);
  let events = 0;
  while (!isSettled) {
    // The experiment is simulated code, so it can write its record only while the world runs.
    if (options.signal.aborted) world.at(world.nowMs, () => interruption.abort(options.signal.reason));
    const batch = await world.run({ maxEvents: EVENTS_PER_BATCH, until: () => isSettled || outbox.isFull });
    events += batch.events;
    outbox.deliver(world.nowMs, events);
    if (batch.reason === 'idle' && !isSettled) {
      throw new Error(`The simulation ran out of events at ${world.nowMs} ms, before the run finished.`);
    }
  }
  const record = { ...(await experiment), traceHash: world.traceHash() };
  // The last batch reaches the collector after the experiment has given its verdict.
  const { failure } = outbox;
  return failure === undefined
    ? record
    : { ...record, verdict: 'inconclusive', problem: collectorProblem(failure.error) };
}

function openWorld(plan: ScenarioPlan, options: SimRunOptions, outbox: Outbox): Promise<ClusterWorld> {
  const { boot, launchFailureRate = 0 } = plan.sim ?? {};
  const places = new Map([[CONTROL_ADDRESS, controlApiMember]]);
  const opening: Promise<ClusterWorld> = ClusterWorld.open({
    seed: options.seed,
    spec: plan.cluster,
    network: networkOptions(plan.network, plan.cluster, (address) => {
      const known = places.get(address);
      if (known !== undefined || world === undefined) return known;
      for (const row of world.ledger.slots.values()) places.set(row.addresses.listen.host!, row);
      return places.get(address);
    }),
    fleet: {
      ...(boot === undefined ? {} : { bootMs: [boot.minMs, boot.maxMs] as const }),
      launchFailureRate,
      ...(options.fleet && fleetPresets[options.fleet]),
      ...linkOptions(plan.network),
    },
    invariants: safetyInvariants(),
    ...(options.onTrace === undefined ? {} : { onTrace: (entry) => outbox.trace(entry) }),
  });
  let world: ClusterWorld | undefined;
  return opening.then((opened) => {
    world = opened;
    return opened;
  });
}

/** Generates content from the random seed and puts it on the disks of the seeding nodes. */
function contentIn(cluster: ClusterWorld, seed: string): ContentPort {
  return {
    async make({ name, bytes, pieceSize }, seeders) {
      const hosts = seeders.map((slot) => cluster.machineIn(slot)?.host);
      const [first] = hosts;
      if (first === undefined) throw new Error(`Cannot seed ${name}: ${seeders[0]} has no running machine.`);
      for (const host of hosts) {
        host?.disk.putSynthetic(`${CONTENT_ROOT}/${name}`, { seed: `${seed}/${name}`, length: bytes });
      }
      return describeContent(first, { contentRoot: CONTENT_ROOT, name, pieceSize });
    },
  };
}

/** Records the nodes that a fault can make appear dead, so that replacing them is not a violation. */
function noteImpaired(cluster: ClusterWorld, fault: Fault): void {
  if (!('forMs' in fault) || fault.forMs === undefined) return;
  const others = isPathFault(fault) ? otherSideOf(fault) : [];
  const concerned = new Set([...fault.nodes, ...(others ?? [...cluster.slots, CONTROL_API_NODE])]);
  for (const place of concerned) cluster.impairments.begin(place);
  cluster.world.at(cluster.nowMs + fault.forMs + FAULT_SLACK_MS, () => {
    for (const place of concerned) cluster.impairments.end(place);
  });
}

/** Queues callbacks until the simulation pauses, because simulated code must not do real I/O. */
class Outbox {
  /** The first error that a callback threw. */
  failure: { readonly error: unknown } | undefined;
  readonly #options: SimRunOptions;
  #entries: (() => void)[] = [];
  #samples = 0;
  #progress: ExperimentProgress | undefined;

  constructor(options: SimRunOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    return this.#samples >= SAMPLES_PER_BATCH;
  }

  onEvent(event: RunEvent): void {
    this.#entries.push(() => this.#options.onEvent(event));
  }

  onSample(sample: RunSample): void {
    if (this.failure !== undefined) throw this.failure.error;
    this.#samples += 1;
    this.#entries.push(() => this.#options.onSample(sample));
  }

  onProgress(progress: ExperimentProgress): void {
    this.#progress = progress;
  }

  onInterrupt(record: RunRecord): void {
    this.#entries.push(() => this.#options.onInterrupt?.(record));
  }

  trace(entry: TraceEntry): void {
    this.#entries.push(() => this.#options.onTrace?.(entry));
  }

  deliver(virtualMs: number, events: number): void {
    const entries = this.#entries;
    this.#entries = [];
    this.#samples = 0;
    try {
      for (const entry of entries) entry();
    } catch (error) {
      this.failure ??= { error };
    }
    this.#options.onProgress({ ...this.#progress, virtualMs, events });
  }
}
