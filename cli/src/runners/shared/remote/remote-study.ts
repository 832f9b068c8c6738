/** Sends a study to a control API, follows it, and downloads each run when it has finished. */
import {
  type ApiClient,
  ApiError,
  BundleTable,
  hasEnded,
  type NewStudy,
  type Page,
  type RunRecord,
  type RunView,
} from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { readYaml } from '@skep/contract/yaml/read-yaml';
import type { RunListener } from '@skep/experiments/study';
import { type Clock, HostError } from '@skep/host';
import { sleep } from '@skep/host/timing';
import { isNode, isScalar, visit } from 'yaml';
import { obstacleNotes } from '../../../api/refusals.ts';
import { transferNotes } from '../../../api/transfer-notes.ts';
import type { Context } from '../../../basics/context.ts';
import { exitCodes } from '../../../basics/exit-codes.ts';
import { CliError, isTransient } from '../../../basics/failure.ts';
import { printable } from '../../../basics/terminal/format.ts';
import { until } from '../../../basics/timing.ts';

export interface RemoteStudyComponents {
  /** Must keep working after the first Ctrl-C. */
  readonly api: ApiClient;
  readonly clock: Clock;
  readonly interrupts: Pick<Context['interrupts'], 'signal' | 'hurry'>;
  readonly note: (text: string) => void;
  /** Notes only problems. */
  readonly isQuiet?: boolean;
}

export interface RunFollower {
  onProgress(run: RunView): void;
  /** Gets the events of each attempt while it runs. Without it, they are not fetched. */
  readonly onLiveEvent?: RunListener['onLiveEvent'];
  /** Called once for each finished run. */
  onFinish(run: RunView): Promise<void>;
  /** Called when all runs have ended, also after Ctrl-C. */
  onEnd?(): void;
}

const POLL_MS = 1_000;
/** Long enough for AWS to replace the control API's instance. */
const MAX_OUTAGE_MS = 900_000;
const LIMIT = 5_000;

export class RemoteStudy {
  readonly #parts: RemoteStudyComponents;
  readonly #id: string;
  readonly #seen = new Map<string, RunView>();
  /** The number of live events that the follower has got, by run. */
  readonly #eventsShown = new Map<string, number>();
  /** Whether the control API never repeats these runs. */
  #isOnce = false;
  readonly #showObstacle = obstacleNotes((text) => this.#parts.note(text));

  constructor(components: RemoteStudyComponents, id: string) {
    this.#parts = components;
    this.#id = id;
  }

  async exists(): Promise<boolean> {
    try {
      await this.#call((api) => api.getStudy({ params: { study: this.#id } }));
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return false;
      throw error;
    }
  }

  async create(request: Omit<NewStudy, 'id'>): Promise<void> {
    this.#parts.interrupts.signal.throwIfAborted();
    this.#isOnce = request.cluster !== undefined;
    const body = { ...request, scenario: withoutSetup(request.scenario), id: this.#id };
    await this.#call((api) => api.createStudy({ body }));
  }

  /** Removes the study from the control API if it has ended. Never rejects, because this only frees disk space. */
  async discard(): Promise<void> {
    const { api, note } = this.#parts;
    await api.removeStudy({ params: { study: this.#id } }).catch((error) => {
      if (error.status !== 404) note(`The control API still has study ${this.#id}. ${messageOf(error)}`);
    });
  }

  /** Resolves when all runs have ended. Ctrl-C cancels them, and then rejects with `Interrupted`. */
  async follow(follower: RunFollower): Promise<void> {
    const { clock, interrupts, note, isQuiet } = this.#parts;
    const study = this.#id;
    if (!isQuiet)
      note(`The control API has this as study ${study}. Ctrl-C cancels it; a lost connection does not.`);
    let isCancelled = false;
    try {
      while (!(await this.#update(follower))) {
        await sleep(clock, POLL_MS, isCancelled ? interrupts.hurry : interrupts.signal).catch(() =>
          interrupts.hurry.throwIfAborted(),
        );
        if (isCancelled || !interrupts.signal.aborted) continue;
        // A terminal that closes is a lost connection.
        if (interrupts.signal.reason.signalName === 'SIGHUP') throw interrupts.signal.reason;
        await this.#call((api) => api.cancelStudy({ params: { study } }));
        isCancelled = true;
        if (!isQuiet) note('Cancelled. The control API is cleaning up. Press Ctrl-C again to stop waiting.');
      }
    } catch (error) {
      if (!isCancelled)
        note(`Study ${study} may still be running. To cancel it, run \`skep study cancel ${study}\`.`);
      throw error;
    }
    // An interrupted run keeps its data.
    for (const run of isCancelled ? this.#seen.values() : []) {
      if (run.state !== 'cancelled' || run.attempts === 0) continue;
      if ((await this.#call((api) => api.getRun({ params: { run: run.id } }))).record)
        await follower.onFinish(run);
    }
    follower.onEnd?.();
    interrupts.signal.throwIfAborted();
  }

  /** Passes a finished run's events, samples and logs to the listener. Rejects with `CliError` if it has none. */
  async download(
    { id }: RunView,
    listener: Pick<RunListener, 'onEvent' | 'onSample' | 'onLog' | 'onHistory' | 'onTable'>,
  ): Promise<RunRecord> {
    const params = { run: id };
    const { record, problem = 'Run it again.' } = await this.#call((api) => api.getRun({ params }));
    if (record === undefined) {
      throw new CliError('no-results', exitCodes.inconclusive, `Run ${id} left no results. ${problem}`);
    }
    for await (const event of this.#items((api, query) => api.listRunEvents({ params, query })))
      listener.onEvent(event);
    for await (const sample of this.#items((api, query) => api.listRunSamples({ params, query })))
      listener.onSample(sample);
    for (const slot of record.logs ?? [])
      listener.onLog(
        slot,
        await this.#text(`the log of ${slot}`, (api, onProgress) =>
          api.getRunLog({ params: { run: id, slot }, onProgress }),
        ),
      );
    const history = await this.#text('the history', (api, onProgress) =>
      api.getRunHistory({ params, onProgress }),
    );
    const lines = history.split('\n').filter(Boolean);
    if (lines.length > 0) listener.onHistory(lines.map((line) => JSON.parse(line)));
    for (const table of BundleTable.options) {
      if (!(table === 'observations.csv' ? record.observations : record.messages)) continue;
      const request = { params: { run: id, table } };
      listener.onTable(
        table,
        await this.#text(table, (api, onProgress) => api.getRunTable({ ...request, onProgress })),
      );
    }
    return record;
  }

  /** Downloads a file. If that takes long, it shows the progress. */
  #text(
    name: string,
    request: (api: ApiClient, onProgress: ReturnType<typeof transferNotes>) => Promise<Response>,
  ) {
    const { clock, note } = this.#parts;
    return this.#call(async (api) =>
      (await request(api, transferNotes(clock, note, `Downloading ${name}`))).text(),
    );
  }

  /** Reports the changes since the last call. Returns true if all runs have ended. */
  async #update(follower: RunFollower): Promise<boolean> {
    for await (const run of this.#items((api, page) =>
      api.listRuns({ query: { ...page, study: this.#id } }),
    )) {
      const before = this.#seen.get(run.id);
      this.#seen.set(run.id, run);
      if (run.attempts > (before?.attempts || 1) && !this.#isOnce) {
        this.#parts.note(
          `The control API restarted, so run ${run.number} began again (attempt ${run.attempts}).`,
        );
      }
      if (run.postponed && run.postponed !== before?.postponed) {
        const reason = printable(run.postponed);
        this.#parts.note(
          `A run did not fit beside the others, and will start again with fewer jobs. ${reason}`,
        );
      }
      this.#showObstacle(run.progress?.obstacle);
      if (run.state === 'running' || (run.state === 'queued' && run.postponed)) follower.onProgress(run);
      if (run.state !== 'running' || run.attempts !== before?.attempts) this.#eventsShown.delete(run.id);
      if (run.state === 'running') await this.#showEvents(run, follower);
      if (run.state === 'finished' && before?.state !== 'finished') await follower.onFinish(run);
    }
    return [...this.#seen.values()].every(hasEnded);
  }

  async #showEvents({ id }: RunView, { onLiveEvent }: RunFollower): Promise<void> {
    if (onLiveEvent === undefined) return;
    const cursor = this.#eventsShown.get(id) ?? 0;
    const { items } = await this.#call((api) =>
      api.listLiveEvents({ params: { run: id }, query: { cursor, limit: LIMIT } }),
    );
    for (const [at, event] of items.entries()) onLiveEvent(event, cursor + at);
    this.#eventsShown.set(id, cursor + items.length);
  }

  async *#items<T>(read: (api: ApiClient, query: { cursor: number; limit: number }) => Promise<Page<T>>) {
    for (let cursor = 0; ; ) {
      const { items, next } = await this.#call((api) => read(api, { cursor, limit: LIMIT }));
      yield* items;
      if (next === undefined) return;
      cursor = next;
    }
  }

  /** Repeats a request while the control API is away. */
  #call<T>(request: (api: ApiClient) => Promise<T>): Promise<T> {
    const { api, clock, interrupts } = this.#parts;
    const awaited = () => 'the control API to respond';
    return until(
      { clock, signal: interrupts.hurry, timeoutMs: MAX_OUTAGE_MS, everyMs: POLL_MS, awaited },
      () =>
        request(api).catch((error) => {
          if (isTransient(error) || error instanceof HostError) return undefined;
          throw error;
        }),
    );
  }
}

/** The text of a scenario for a control API, which refuses `setup`. */
export function withoutSetup(scenario: string): string {
  const { document } = readYaml(scenario);
  const setup = document.get('setup', true);
  if (!isNode(setup)) return scenario;
  // An alias of the command would lose its anchor.
  visit(document, {
    Alias: (_, alias) =>
      isScalar(setup) && alias.source === setup.anchor && alias.resolve(document) === setup
        ? document.createNode(setup.value)
        : undefined,
  });
  document.delete('setup');
  return document.toString();
}
