import { messageOf } from '@skep/contract/unknown-values';
import type { DaemonRecord } from '../../api/records.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import type { RunnerFlags } from './flags.ts';

export interface UpgradeFlags extends RunnerFlags {
  /** Goes back to the version before the last upgrade, or to the installation in this folder. */
  readonly back?: true | string;
  /** Lets this command replace a later version. */
  readonly downgrade?: true;
  readonly dryRun?: true;
  readonly yes?: true;
}

/** The version of a control API. Only one that answers is sure to name its build. */
export interface SkepVersion {
  readonly version: string;
  readonly build?: string | undefined;
}

/** The replacement of one part of Skep, such as a control API. Planning it has changed nothing. */
export interface UpgradeStep {
  /** For the plan, as in `control API`. */
  readonly part: string;
  /** The versions for the plan, with the image if there is one. */
  readonly from: string;
  readonly to: string;
  /** The version in `to`, if the step knows it. */
  readonly version: string | undefined;
  /** Further consequences, as sentences. */
  readonly notes: readonly string[];
  /** Resolves when the new version answers. If it does not start, this brings the old one back, and rejects with `CliError`. */
  perform(): Promise<void>;
}

/** A control API that a runner has installed on another computer. */
export interface Installation {
  /** The version in the runner's own records, which is known without the control API. */
  readonly version: string;
  /** Opens a connection that ends with this command. Resolves with undefined if the control API is not ready. */
  connect(): Promise<DaemonRecord | undefined>;
  /** Returns undefined if the control API already has the wanted version. Throws `CliError` if the flags do not suffice. */
  planUpgrade(change: InstallationChange, flags: UpgradeFlags): UpgradeStep | undefined;
}

export interface InstallationChange {
  /** Undefined if the control API does not answer. */
  readonly running: SkepVersion | undefined;
  /** The build of this command, or that of `--back FOLDER`. */
  readonly wanted: SkepVersion & { readonly folder: string };
}

/** The error of a step that has tried to bring the old version back. `outcome` is a sentence about that attempt. */
export function upgradeFailure({ interrupts, output }: Context, cause: unknown, outcome: string): unknown {
  const message = `The upgrade has failed. ${messageOf(cause)} ${outcome}`;
  if (!interrupts.signal.aborted) return new CliError('upgrade-failed', exitCodes.failed, message, { cause });
  output.note(`skep: ${outcome}`);
  return cause;
}
