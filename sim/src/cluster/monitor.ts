/** Passes everything that happens in a world to its invariants, and records their violations. */
import type { NewEvent } from '@skep/control-api';
import type { ClusterParts } from './cluster-parts.ts';
import type { FleetChange, FleetMachine } from './fleet.ts';
import type { Finding, Invariant } from './invariant.ts';
import type { RowChange } from './ledger.ts';
import type { HostWatcher } from './watched-host.ts';
import type { AgentRequest, Exchange } from './wire.ts';

export interface Violation {
  readonly invariant: string;
  readonly atMs: number;
  readonly detail: string;
}

const ASSERT_EVERY_MS = 250;

export class Monitor {
  readonly violations: Violation[] = [];
  readonly #world: ClusterParts;
  readonly #invariants: Invariant[] = [];

  constructor(world: ClusterParts) {
    this.#world = world;
  }

  watch(invariant: Invariant): void {
    this.#invariants.push(invariant);
    if (invariant.assert !== undefined) this.#poll(invariant);
  }

  /** Records a violation, unless `detail` is undefined. */
  record(invariant: string, detail: Finding): void {
    if (detail === undefined) return;
    this.violations.push({ invariant, atMs: this.#world.nowMs, detail });
    this.#world.log(`VIOLATED ${invariant}: ${detail}`);
  }

  onCommit(events: readonly NewEvent[], changes: readonly RowChange[]): void {
    for (const event of events) this.#check((invariant) => invariant.onEvent?.(this.#world, event));
    for (const change of changes) this.#check((invariant) => invariant.onCommit?.(this.#world, change));
  }

  onFleet(machine: FleetMachine, change: FleetChange): void {
    this.#check((invariant) => invariant.onFleet?.(this.#world, machine, change));
  }

  /** Returns the function that checks the response. */
  onRequest(request: AgentRequest): (exchange: Exchange) => void {
    const checks = this.#invariants.flatMap((invariant) => {
      const check = invariant.onRequest?.(this.#world, request);
      return check === undefined ? [] : [{ id: invariant.id, check }];
    });
    return (exchange) => {
      for (const { id, check } of checks) this.record(id, check(exchange));
    };
  }

  watcherOf(machine: FleetMachine): Omit<HostWatcher, 'onWritten'> {
    const world = this.#world;
    return {
      onRedeploymentCall: (call) =>
        this.#check((invariant) => invariant.onRedeploymentCall?.(world, machine, call)),
      onLeaderClaim: (claim) => this.#check((invariant) => invariant.onLeaderClaim?.(world, machine, claim)),
      onLeaderClaimReceived: (claim) =>
        this.#check((invariant) => invariant.onLeaderClaimReceived?.(world, machine, claim)),
      onPeerMessage: (message) =>
        this.#check((invariant) => invariant.onPeerMessage?.(world, machine, message)),
    };
  }

  #poll(invariant: Invariant): void {
    this.#world.in(ASSERT_EVERY_MS, () => {
      this.record(invariant.id, invariant.assert?.(this.#world));
      this.#poll(invariant);
    });
  }

  #check(find: (invariant: Invariant) => Finding): void {
    for (const invariant of this.#invariants) this.record(invariant.id, find(invariant));
  }
}
