import type { ClusterSpec } from '@skep/contract';
import type { SimHost, SimWorld } from '../host/index.ts';
import type { ControlPlane } from './control-plane.ts';
import type { Fleet, FleetMachine } from './fleet.ts';
import type { Impairments } from './impairments.ts';
import type { Ledger } from './ledger.ts';
import type { DurableRows } from './store.ts';
import type { Wire } from './wire.ts';

/** The parts of `ClusterWorld` that its invariants and faults use. That class documents them. */
export interface ClusterParts {
  readonly world: SimWorld;
  readonly fleet: Fleet;
  readonly ledger: Ledger;
  readonly wire: Wire;
  readonly rows: DurableRows;
  readonly control: ControlPlane;
  readonly impairments: Impairments;
  readonly requestedSpec: Partial<ClusterSpec>;
  readonly spec: ClusterSpec;
  readonly nowMs: number;
  readonly slots: readonly string[];
  readonly leader: string | undefined;
  machineIn(slot: string): FleetMachine | undefined;
  hostOf(node: string): SimHost | undefined;
  addressesOf(node: string): readonly string[];
  in(delayMs: number, action: () => void): void;
  crash(slot: string, kind: 'process' | 'machine'): void;
  log(line: string): void;
}
