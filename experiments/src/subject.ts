/**
 * The cluster under test, accessed through the control API. Retries requests that are safe to repeat, and
 * throws InconclusiveRun if they keep failing.
 */
import {
  type ApiClient,
  ApiError,
  type ClusterSpec,
  type ClusterView,
  type Fault,
  type RunEvent,
} from '@skep/contract';
import { type Clock, sleep } from '@skep/p2p-core/host';
import type { ExperimentContent } from './content.ts';

/** The run could not be completed, so its result is inconclusive. */
export class InconclusiveRun extends Error {
  override readonly name = 'InconclusiveRun';
}

const retryMs = 250;
/** Max time to keep retrying a request. */
const timeoutMs = 60_000;
const eventPage = 1_000;

export interface SubjectComponents {
  readonly api: ApiClient;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class Subject {
  readonly #parts: SubjectComponents;
  readonly #cluster: string;
  #eventsRead = 0;

  constructor(components: SubjectComponents, cluster: string) {
    this.#parts = components;
    this.#cluster = cluster;
  }

  async create(spec: Omit<ClusterSpec, 'name'>): Promise<void> {
    await this.#retry('create the cluster', async () => {
      await this.#parts.api
        .createCluster({ body: { name: this.#cluster, ...spec } })
        .catch(ignoreCodes('cluster-exists'));
    });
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

  async addTorrent(
    content: ExperimentContent,
    seeders: readonly string[],
    leeches: 'all' | readonly string[],
  ): Promise<void> {
    const { metainfo, contentRoot } = content;
    const body = {
      metainfo,
      seeds: seeders.map((slot) => ({ slot, contentRoot })),
      leeches: leeches === 'all' ? leeches : [...leeches],
    };
    await this.#retry('add the content', async () => {
      await this.#parts.api.addTorrent({ params: this.#params, body }).catch(ignoreCodes('torrent-exists'));
    });
  }

  /** Adds peers until there are `total`. Each retry counts them again, so it never adds too many. */
  async addPeersUpTo(total: number): Promise<void> {
    const { api } = this.#parts;
    await this.#retry('add peers', async () => {
      const nodes = await api.listNodes({ params: this.#params });
      for (let peers = nodes.filter(({ role }) => role === 'peer').length; peers < total; peers++) {
        await api.addNode({ params: this.#params, body: {} });
      }
    });
  }

  /** Does not retry, because injection is not idempotent. */
  async inject(fault: Fault): Promise<void> {
    try {
      await this.#parts.api.injectFault({ params: this.#params, body: fault });
    } catch (error) {
      this.#parts.signal.throwIfAborted();
      throw new InconclusiveRun(`The fault ${fault.kind} could not be injected: ${messageOf(error)}`);
    }
  }

  /** Returns the journal's events since the last call. Their times use the control API's wall clock. */
  async newEvents(): Promise<Omit<RunEvent, 'source'>[]> {
    const events: Omit<RunEvent, 'source'>[] = [];
    for (;;) {
      const page = await this.#parts.api
        .listEvents({ params: this.#params, query: { after: this.#eventsRead, limit: eventPage } })
        .catch((error) => {
          this.#parts.signal.throwIfAborted();
          if (isPermanent(error)) throw new InconclusiveRun(`The events cannot be read: ${messageOf(error)}`);
          return [];
        });
      for (const { sequence, atMs, kind, slot, generation, data } of page) {
        this.#eventsRead = sequence;
        events.push({
          atMs,
          kind,
          ...(slot === undefined ? {} : { slot }),
          ...(generation === undefined ? {} : { generation }),
          data,
        });
      }
      if (page.length < eventPage) return events;
    }
  }

  /** Deletes the cluster and waits until it is gone. */
  async remove(): Promise<void> {
    const { api, clock, signal } = this.#parts;
    const params = this.#params;
    await this.#retry('delete the cluster', async () => {
      await api.deleteCluster({ params }).catch(ignoreCodes('not-found', 'cluster-deleting'));
    });
    const giveUpAtMs = clock.now() + timeoutMs;
    for (;;) {
      const isGone = await api.getCluster({ params }).then(
        () => false,
        (error) => error instanceof ApiError && error.status === 404,
      );
      if (isGone) return;
      if (clock.now() >= giveUpAtMs)
        throw new InconclusiveRun('The cluster still exists one minute after the request to delete it.');
      await sleep(clock, retryMs, signal);
    }
  }

  get #params(): { cluster: string } {
    return { cluster: this.#cluster };
  }

  async #retry(what: string, work: () => Promise<void>): Promise<void> {
    const { clock, signal } = this.#parts;
    const giveUpAtMs = clock.now() + timeoutMs;
    for (;;) {
      try {
        return await work();
      } catch (error) {
        signal.throwIfAborted();
        if (isPermanent(error) || clock.now() >= giveUpAtMs) {
          throw new InconclusiveRun(`The control API did not ${what}: ${messageOf(error)}`);
        }
      }
      await sleep(clock, retryMs, signal);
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

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
