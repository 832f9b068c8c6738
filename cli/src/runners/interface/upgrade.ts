import type { RunnerFlags } from './flags.ts';

export interface UpgradeFlags extends RunnerFlags {
  /** Goes back to the version before the last upgrade, or to the installation in this folder. */
  readonly back?: true | string;
  /** Lets this command replace a later version. */
  readonly downgrade?: true;
  readonly dryRun?: true;
  readonly yes?: true;
}

/** The version that a control API reports. Version 0.1.0 has no build. */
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
