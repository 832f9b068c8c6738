/**
 * Injects and cancels faults. Timers expire them and continue faults that need several commits. The timers
 * are restored after a restart. Agents also expire their conditions by their own clocks.
 */

import type { Fault } from '@skep/contract';
import { addressFamily, type Host, type Timer } from '@skep/host';
import type { NetworkContext } from '../decisions/agents/conditions.ts';
import {
  decideCancelFault,
  decideFaultsDue,
  decideInjectFault,
  type FaultInput,
  nextFaultDueMs,
} from '../decisions/requests/faults.ts';
import type { ClusterState } from '../decisions/state/decision.ts';
import type { FaultRow } from '../decisions/state/rows.ts';
import type { Launcher } from '../ports/launcher.ts';
import type { ClusterRecord } from './cluster-record.ts';
import type { Clusters } from './clusters.ts';

/** Retry interval after a failed commit. */
const RETRY_MS = 500;
/** Retry interval for resolving the control API's host name, whose DNS record may be new. */
const LOOK_UP_AGAIN_MS = 5_000;

export interface FaultsComponents {
  readonly host: Host;
  readonly clusters: Clusters;
  readonly launcher: Launcher;
  readonly healing: { reportedTerm(record: ClusterRecord): number };
}

export interface FaultsOptions {
  /** Where agents reach the control API. */
  readonly baseUrl: () => string;
  readonly onError: (message: string) => void;
}

export class Faults {
  readonly #components: FaultsComponents;
  readonly #options: FaultsOptions;
  readonly #timers = new Map<ClusterRecord, { readonly dueMs: number; readonly timer: Timer }>();
  #ownHosts: readonly string[] = [];
  #lookUpTimer: Timer | undefined;
  #stopped = false;
  #networkContext: NetworkContext;
  #unsubscribe: () => void = () => undefined;

  constructor(components: FaultsComponents, options: FaultsOptions) {
    this.#components = components;
    this.#options = options;
    this.#networkContext = {
      controlApiHosts: [],
      modelsNetwork: components.launcher.modelsNetwork ?? false,
    };
  }

  /**
   * An input of `commandsFor`. Returns the same object while nothing changes, because caches compare
   * identity.
   */
  get networkContext(): NetworkContext {
    const controlApiHosts = [...this.#ownHosts, ...(this.#components.launcher.apiHosts?.() ?? [])];
    const known = this.#networkContext.controlApiHosts;
    const isSame =
      known.length === controlApiHosts.length && known.every((host, at) => host === controlApiHosts[at]);
    if (!isSame) this.#networkContext = { ...this.#networkContext, controlApiHosts };
    return this.#networkContext;
  }

  async start(): Promise<void> {
    const { clusters } = this.#components;
    await this.#lookUpOwnHosts();
    this.#unsubscribe = clusters.onChange((record) => this.#schedule(record));
    for (const record of clusters.all()) this.#schedule(record);
  }

  stop(): void {
    this.#stopped = true;
    this.#unsubscribe();
    this.#lookUpTimer?.cancel();
    for (const { timer } of this.#timers.values()) timer.cancel();
    this.#timers.clear();
  }

  /** Rejects with ProblemError if `decideInjectFault` refuses. */
  inject(
    record: ClusterRecord,
    fault: Fault,
    request: Pick<FaultInput, 'runKey' | 'emptyDisk'> = {},
  ): Promise<FaultRow> {
    const { clusters, healing, launcher } = this.#components;
    const canPause = launcher.pause !== undefined && launcher.resume !== undefined;
    const knowsControlApi = this.networkContext.controlApiHosts.length > 0;
    return clusters.transact(record, (state, now) => {
      const reportedTerm = healing.reportedTerm(record);
      return decideInjectFault(
        state,
        { ...request, fault, canPause, abilities: launcher.abilities, knowsControlApi, reportedTerm },
        now,
      );
    });
  }

  /** Rejects with ProblemError `not-found`. */
  cancel(record: ClusterRecord, id: string): Promise<FaultRow> {
    return this.#components.clusters.transact(record, (state, now) => decideCancelFault(state, id, now));
  }

  #schedule(record: ClusterRecord): void {
    const dueMs = record.ended ? undefined : nextFaultDueMs(record);
    const known = this.#timers.get(record);
    if (known?.dueMs === dueMs) return;
    known?.timer.cancel();
    this.#timers.delete(record);
    if (dueMs !== undefined) this.#setTimer(record, dueMs, dueMs - this.#components.clusters.now());
  }

  #setTimer(record: ClusterRecord, dueMs: number, delayMs: number): void {
    const { host, clusters, healing } = this.#components;
    const timer = host.clock.setTimer(Math.max(0, delayMs), () => {
      // The entry stays during the attempt. Otherwise the reload after a store failure would start the next one at once.
      const forget = () => {
        this.#timers.get(record)?.timer.cancel();
        this.#timers.delete(record);
      };
      const decide = (state: ClusterState, now: number) =>
        decideFaultsDue(state, healing.reportedTerm(record), now);
      clusters.transact(record, decide).then(
        () => {
          forget();
          this.#schedule(record);
        },
        (error) => {
          forget();
          if (record.ended) return;
          this.#options.onError(
            `could not apply or expire a fault in ${record.about.name}, retrying: ${String(error)}`,
          );
          this.#setTimer(record, dueMs, RETRY_MS);
        },
      );
    });
    this.#timers.set(record, { dueMs, timer });
  }

  /** Resolves the addresses at which agents reach the control API. Retries in the background on failure. */
  async #lookUpOwnHosts(isFirst = true): Promise<void> {
    const { host } = this.#components;
    const { hostname } = new URL(this.#options.baseUrl());
    const name = hostname.replace(/^\[(.*)\]$/, '$1');
    if (addressFamily(name) !== undefined) {
      this.#ownHosts = [name];
      return;
    }
    try {
      this.#ownHosts = await host.net.resolve(name);
    } catch (error) {
      if (isFirst) {
        const message = `faults cannot name the control API until its address is known: ${String(error)}`;
        this.#options.onError(message);
      }
      if (this.#stopped) return;
      this.#lookUpTimer = host.clock.setTimer(LOOK_UP_AGAIN_MS, () => void this.#lookUpOwnHosts(false));
    }
  }
}
