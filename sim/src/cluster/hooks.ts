import type { Journal, Launcher, Store } from '@skep/control-api';
import type { Host } from '@skep/host';
import type { FleetMachine } from './fleet.ts';
import type { Layer } from './wire.ts';

/**
 * Wrappers that observe or change the calls between components. They are applied whenever a process starts.
 */
export interface WorldHooks {
  /** Wraps the control API's request handler. Invariants still see the original requests. */
  readonly layer?: Layer;
  /** Wraps the control API's launcher. */
  readonly launcher?: (launcher: Launcher) => Launcher;
  /** Wraps the control API's store. */
  readonly rows?: (rows: Store & Journal) => Store & Journal;
  /** Wraps an agent's host. */
  readonly host?: (host: Host, machine: FleetMachine) => Host;
}
