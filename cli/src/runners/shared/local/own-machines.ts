/** Tracks the machines of a temporary cluster, so that none outlives the command that created it. */
import type { NodeView } from '@skep/contract';

export interface OwnMachines {
  /** Environment variables that make the control API mark machines as owned by this command. */
  readonly environment: Readonly<Record<string, string>>;
  /**
   * Removes machines that killed commands left behind. Rejects with `CliError` if the runner is unavailable.
   */
  prepare(): Promise<void>;
  remember(nodes: readonly NodeView[]): void;
  /** Kills and removes the remaining machines after the control API has exited. */
  endAll(): Promise<void>;
  /** Deletes the disks that a temporary control API with this state directory has left. Call it after `endAll`. */
  removeDisks?(stateDirectory: string): Promise<void>;
}
