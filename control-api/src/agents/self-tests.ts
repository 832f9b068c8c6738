/** Starts self-test runs, collects their results from reports, and enforces their timeout. */
import type { MachineId, Script, SelfTestReport } from '@skep/contract';
import type { Host, Timer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import type { Clusters } from '../clusters/clusters.ts';
import {
  decideRunScript,
  decideRunTests,
  decideTestReported,
  decideTestsStep,
  isAwaited,
  isTesting,
} from '../decisions/agents/self-tests.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { TestRow } from '../decisions/state/rows.ts';

const TICK_MS = 250;
const ID_BYTES = 8;

export interface SelfTestsComponents {
  readonly host: Pick<Host, 'clock' | 'random'>;
  readonly clusters: Clusters;
}

export interface SelfTestsOptions {
  readonly onError: (message: string) => void;
}

export class SelfTests {
  readonly #components: SelfTestsComponents;
  readonly #options: SelfTestsOptions;
  readonly #busy = new Set<ClusterRecord>();
  #timer: Timer | undefined;

  constructor(components: SelfTestsComponents, options: SelfTestsOptions) {
    this.#components = components;
    this.#options = options;
  }

  start(): void {
    this.#timer = this.#components.host.clock.setTimer(TICK_MS, () => this.#tick());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Starts a run or returns the one in progress. Rejects with ProblemError if `decideRunTests` refuses. */
  run(record: ClusterRecord): Promise<TestRow> {
    const id = toHex(this.#components.host.random.bytes(ID_BYTES));
    return this.#components.clusters.transact(record, (state, now) => decideRunTests(state, id, now));
  }

  /** Starts a script run or returns the one with this id. Rejects with ProblemError if it is refused. */
  runScript(record: ClusterRecord, id: string, script: Script): Promise<TestRow> {
    return this.#components.clusters.transact(record, (state, now) =>
      decideRunScript(state, id, script, now),
    );
  }

  /** Throws ProblemError `not-found` for an unknown id. */
  get(record: ClusterRecord, id: string): TestRow {
    const row = record.tests.get(id);
    if (row !== undefined) return row;
    const detail = `${record.about.name} has no self-test run ${id}. Only recent runs are kept, so start a new one.`;
    throw new ProblemError({ code: 'not-found', detail });
  }

  /** Stores the self-test result from a machine's report. Rejects with StoreError. */
  async take(record: ClusterRecord, machine: MachineId, report: SelfTestReport): Promise<void> {
    // The agent repeats its result in every report until the run finishes.
    if (!isAwaited(record, machine, report)) return;
    await this.#components.clusters.transact(record, (state) => decideTestReported(state, machine, report));
  }

  #tick(): void {
    const { host, clusters } = this.#components;
    this.#timer = host.clock.setTimer(TICK_MS, () => this.#tick());
    for (const record of clusters.all()) {
      if (this.#busy.has(record) || !isTesting(record)) continue;
      this.#busy.add(record);
      clusters
        .transact(record, decideTestsStep)
        .catch((error) => {
          if (!(error instanceof ProblemError))
            this.#options.onError(
              `could not update the self-tests of ${record.about.name}, retrying: ${String(error)}`,
            );
        })
        .finally(() => this.#busy.delete(record));
    }
  }
}
