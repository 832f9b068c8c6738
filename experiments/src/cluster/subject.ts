/**
 * The cluster under test, accessed through the control API. Retries requests that are safe to repeat, and
 * throws InconclusiveRun if they keep failing.
 */
import {
  type ApiClient,
  ApiError,
  type AppliedSpec,
  arrivalPattern,
  type ClusterEvent,
  type ClusterSpec,
  type ClusterView,
  type Fault,
  type Layout,
  membersOf,
  Numbering,
  OTHERS,
  type RunRecord,
  type RunSettings,
  roleOfGroup,
  type Script,
  type SelfTestRun,
  scriptTitle,
  type WorkloadState,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import type { Clock } from '@skep/host';
import { sleep } from '@skep/host/timing';
import type { ExperimentContent } from './content.ts';
import { deleteAndWait } from './delete-cluster.ts';

/** The run could not be completed, so its result is inconclusive. */
export class InconclusiveRun extends Error {
  override readonly name = 'InconclusiveRun';
}

/** An action of the timeline could not be completed. Until `sinceMs`, the run was as planned. */
export class FailedAction extends InconclusiveRun {
  readonly sinceMs: number;

  constructor(message: string, sinceMs: number, options?: ErrorOptions) {
    super(message, options);
    this.sinceMs = sinceMs;
  }
}

/** A program has failed before the timeline began. */
export class FailedStart extends InconclusiveRun {
  readonly facts: RunRecord['failedStart'];

  constructor({ slot, data: { message, ...facts } }: Extract<ClusterEvent, { kind: 'program-failed' }>) {
    super(message);
    this.facts = { slot, ...facts };
  }
}

const RETRY_MS = 250;
/** Max time to keep retrying a request. */
const TIMEOUT_MS = 60_000;
const EVENT_PAGE = 1_000;

export interface SubjectComponents {
  readonly api: ApiClient;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class Subject {
  readonly #parts: SubjectComponents;
  readonly #cluster: string;
  #eventsRead = 0;
  /** Resolves to the slot of the peer that was requested last, once it is added. */
  #newestPeer = Promise.resolve('');
  /** Repeats the control API's numbering, so that a retry knows the name of its new node. */
  readonly #numbering = new Numbering();
  #arrivals = 0;
  #layout: Layout = {};

  constructor(components: SubjectComponents, cluster: string) {
    this.#parts = components;
    this.#cluster = cluster;
  }

  async create(spec: Omit<ClusterSpec, 'name'>, run: RunSettings): Promise<void> {
    for (const { slot, group } of membersOf(spec)) this.#numbering.add(slot, group);
    this.#layout = spec;
    const { owner } = await this.#retry('create the cluster', async () => {
      const created = await this.#parts.api
        .createCluster({ query: { owner: 'run' }, body: { name: this.#cluster, ...spec, run } })
        .catch(ignoreCodes('cluster-exists'));
      return created ?? this.#parts.api.getCluster({ params: this.#params });
    });
    if (owner !== 'run')
      throw new InconclusiveRun(`The run needs the name ${this.#cluster}, but a lasting cluster has it.`);
  }

  /** Returns the cluster's state, and waits for the control API if necessary. */
  view(): Promise<ClusterView> {
    return this.#retry('respond', () => this.#parts.api.getCluster({ params: this.#params }));
  }

  /** Returns the digests of the nodes' images, or undefined if the runner does not know them. */
  async images() {
    const images = await this.#retry('list the images', () =>
      this.#parts.api.listImages({ params: this.#params }),
    );
    return Object.keys(images).length > 0 ? images : undefined;
  }

  /** Returns the cluster's state, or undefined if the control API is temporarily unavailable. */
  async poll(): Promise<ClusterView | undefined> {
    const { api, signal } = this.#parts;
    try {
      return await api.getCluster({ params: this.#params });
    } catch (error) {
      signal.throwIfAborted();
      if (isPermanent(error))
        throw new InconclusiveRun(`Cannot read the cluster’s state: ${messageOf(error)}`);
      return undefined;
    }
  }

  /** Returns the pieces and links of a torrent. Does not retry. */
  async detail(infoHash: string) {
    const { api, signal } = this.#parts;
    const request = { params: { ...this.#params, infoHash }, signal };
    const [pieces, links] = await Promise.all([api.listPieces(request), api.listLinks(request)]);
    return { pieces, links };
  }

  /** Adds the torrent. If the cluster already has it, sets its leeches. */
  async addTorrent(
    content: ExperimentContent,
    seeders: readonly string[],
    leeches: 'all' | readonly string[],
  ): Promise<void> {
    const { api } = this.#parts;
    const { metainfo, infoHash, source } = content;
    const body = {
      metainfo,
      seeds: seeders.map((slot) => ({ slot, ...source })),
      leeches: leeches === 'all' ? leeches : [...leeches],
    };
    await this.#retry('add the content', async () => {
      const added = await api.addTorrent({ params: this.#params, body }).catch(ignoreCodes('torrent-exists'));
      if (added !== undefined) return;
      await api.setLeeches({ params: { ...this.#params, infoHash }, body: { leeches: body.leeches } });
    });
  }

  /**
   * Adds a peer and returns its slot. Calls take turns, so a retry knows which slot to look for. For `startsWith`, see
   * `NewNode`.
   */
  addPeer(group = OTHERS, startsWith?: string): Promise<string> {
    const { api } = this.#parts;
    const params = this.#params;
    const body = { group, ...(startsWith && { startsWith }) };
    this.#newestPeer = this.#newestPeer.then(async () => {
      const name = this.#numbering.next(roleOfGroup(this.#layout, group), group).slot;
      let attempts = 0;
      await this.#retry('add a peer', async () => {
        const nodes = attempts++ === 0 ? [] : await api.listNodes({ params });
        if (!nodes.some(({ slot }) => slot === name)) await api.addNode({ params, body });
      });
      return name;
    });
    return this.#newestPeer;
  }

  /** Adds a peer for churn. These peers keep the mix of groups that the cluster started with. */
  addArrival(): Promise<string> {
    const pattern = arrivalPattern(this.#layout);
    const group = pattern[this.#arrivals % pattern.length];
    this.#arrivals += 1;
    return this.addPeer(group);
  }

  /** Stops a peer gracefully and removes its slot. */
  async removePeer(slot: string): Promise<void> {
    await this.#retry(`remove ${slot}`, () =>
      this.#parts.api.removeNode({ params: { ...this.#params, slot } }).catch(ignoreCodes('node-not-found')),
    );
  }

  /** Starts the rolling update to this spec. It does not retry, because a second request would take more nodes. */
  applySpec(body: Omit<ClusterSpec, 'name'>, maxNodes: number | undefined): Promise<AppliedSpec> {
    const query = { owner: 'run', maxNodes } as const;
    return this.#beginUpdate(this.#parts.api.applySpec({ params: this.#params, query, body }));
  }

  /** Starts the rolling update in which a member leaves, loses its disk, and joins again. */
  async loseDisk(slot: string): Promise<void> {
    const body = { nodes: slot, emptyDisk: true };
    await this.#beginUpdate(this.#parts.api.startUpdate({ params: this.#params, body }));
  }

  #beginUpdate<Answer>(request: Promise<Answer>): Promise<Answer> {
    return request.catch((error) => {
      this.#parts.signal.throwIfAborted();
      throw new InconclusiveRun(`The update could not begin: ${messageOf(error)}`);
    });
  }

  async setWorkload(body: WorkloadState): Promise<void> {
    await this.#retry('set the workload', () => this.#parts.api.setWorkload({ params: this.#params, body }));
  }

  /** Makes the file `SKEP_START` appear on the nodes, and the dashboard count from the Unix time `zeroMs`. */
  async startTimeline(zeroMs: number): Promise<void> {
    await this.#retry('start the timeline', () =>
      this.#parts.api.startTimeline({ params: this.#params, query: { zeroMs } }),
    );
  }

  /** Starts a script on its nodes. The id `test` keeps a retry from starting it twice. */
  runScript(test: string, script: Script): Promise<SelfTestRun> {
    const params = { ...this.#params, test };
    return this.#retry(`start ${scriptTitle(script)}`, () =>
      this.#parts.api.runScript({ params, body: script }),
    );
  }

  /** Returns a script's results so far. */
  testRun(test: string): Promise<SelfTestRun> {
    const params = { ...this.#params, test };
    return this.#retry('return the results of a script', () => this.#parts.api.getTests({ params }));
  }

  /** Returns the fault's ID. Does not retry, because injection is not idempotent. */
  async inject(fault: Fault): Promise<string> {
    try {
      return (await this.#parts.api.injectFault({ params: this.#params, body: fault })).id;
    } catch (error) {
      this.#parts.signal.throwIfAborted();
      throw new InconclusiveRun(`The fault ${fault.kind} could not be injected: ${messageOf(error)}`);
    }
  }

  /**
   * Passes the journal's new events to `take`. Returns false if the control API is temporarily unavailable.
   * Throws InconclusiveRun if the journal has lost events.
   */
  async readEvents(take: (event: ClusterEvent) => void): Promise<boolean> {
    for (;;) {
      const page = await this.#parts.api
        .listEvents({ params: this.#params, query: { after: this.#eventsRead, limit: EVENT_PAGE } })
        .catch((error) => {
          this.#parts.signal.throwIfAborted();
          if (isPermanent(error)) throw new InconclusiveRun(`The events cannot be read: ${messageOf(error)}`);
          return undefined;
        });
      if (page === undefined) return false;
      for (const event of page) {
        take(event);
        this.#eventsRead += 1;
        if (event.sequence !== this.#eventsRead)
          throw new InconclusiveRun(`The cluster’s journal lost event ${this.#eventsRead}.`);
      }
      if (page.length < EVENT_PAGE) return true;
    }
  }

  /** Deletes the cluster and waits until it is gone. */
  async remove(waitMs = TIMEOUT_MS): Promise<void> {
    const { api, clock, signal } = this.#parts;
    const startedAtMs = clock.now();
    const onWait = () => {
      if (clock.now() - startedAtMs < waitMs) return;
      throw new InconclusiveRun(
        `The cluster still exists ${waitMs / 1_000} s after the request to delete it.`,
      );
    };
    const onError = (error: unknown, isAccepted: boolean) => {
      if (isAccepted) onWait();
      else if (isPermanent(error) || clock.now() - startedAtMs >= TIMEOUT_MS)
        throw new InconclusiveRun(`The control API did not delete the cluster: ${messageOf(error)}`);
    };
    await deleteAndWait(api, this.#cluster, {
      clock,
      signal,
      everyMs: RETRY_MS,
      query: { owner: 'run' },
      onWait,
      onError,
    });
  }

  get #params(): { cluster: string } {
    return { cluster: this.#cluster };
  }

  async #retry<T>(what: string, work: () => Promise<T>): Promise<T> {
    const { clock, signal } = this.#parts;
    const giveUpAtMs = clock.now() + TIMEOUT_MS;
    for (;;) {
      try {
        return await work();
      } catch (error) {
        signal.throwIfAborted();
        if (isPermanent(error) || clock.now() >= giveUpAtMs) {
          throw new InconclusiveRun(`The control API did not ${what}: ${messageOf(error)}`, { cause: error });
        }
      }
      await sleep(clock, RETRY_MS, signal);
    }
  }
}

/** True for errors that a retry cannot fix. */
function isPermanent(error: unknown): boolean {
  return error instanceof ApiError && error.status < 500 && error.problem?.code !== 'no-free-address';
}

/** Returns a handler that ignores these problem codes, which mean that an earlier attempt succeeded. */
function ignoreCodes(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof ApiError && codes.includes(error.problem?.code ?? '')) return undefined;
    throw error;
  };
}
