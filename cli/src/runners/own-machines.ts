/** The machines of a command's own cluster, however they run: what it takes that none of them outlives the command. */
import type { NodeView } from '@skep/contract';

export interface OwnMachines {
  /** What the control API is told, so that its machines are known as this command's. */
  readonly environment: Readonly<Record<string, string>>;
  /** Before the first: ends what commands have left that were killed. Rejects CliError if the runner cannot be had. */
  prepare(): Promise<void>;
  remember(nodes: readonly NodeView[]): void;
  /** Ends, and removes, all that is left, the control API being gone. */
  endAll(): Promise<void>;
}
