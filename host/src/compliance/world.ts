/** The machines on which the compliance suite runs. */
import type { Host } from '../host.ts';

/** A Host with its IP address and an empty scratch directory. */
export interface Machine {
  readonly host: Host;
  readonly address: string;
  readonly scratch: string;
}

/** Two or more machines on a network without packet loss. */
export interface HostWorld {
  readonly machines: readonly [Machine, Machine, ...Machine[]];
  /** Errors passed to `onUncaught`, oldest first. A test must remove the errors that it expects. */
  readonly uncaught: unknown[];
  /** Runs `body` and returns its result. A simulated world advances its clock meanwhile. */
  run<T>(body: () => Promise<T>): Promise<T>;
  /** Stops the machines and deletes their files. */
  close(): Promise<void>;
}

/** Declares a test that runs in a new world and fails on uncaught errors. */
export type WorldTest = (title: string, body: (world: HostWorld) => Promise<void>, tags?: string[]) => void;
