/** The options of the command line that runners read. */

/** The options that choose a runner and configure it. */
export interface RunnerFlags {
  readonly runner?: string;
  readonly image?: string;
  readonly context?: string;
  readonly namespace?: string;
  /** The path of a file with values for the Helm chart. */
  readonly values?: string;
  /** The registry through which images reach Kubernetes, with an optional path. */
  readonly registry?: string;
  /** Whether to build the images of groups without any cache. */
  readonly rebuild?: boolean;
  readonly keepData?: boolean;
  /** The names of programs, or of their groups. */
  readonly capture?: readonly string[];
}

/** The options that a suggested command must repeat, or it would act on another namespace or stack. */
export const placeOptions = (flags: RunnerFlags & Partial<StackFlags>): string[] =>
  (['context', 'namespace', 'values', 'registry', 'stack', 'region', 'profile'] as const).flatMap((key) =>
    flags[key] ? [`--${key}`, flags[key]] : [],
  );

export interface RegionFlags {
  readonly region?: string;
  readonly json?: boolean;
}

export interface AwsFlags extends RegionFlags {
  readonly profile?: string;
}

export interface StackFlags extends AwsFlags {
  readonly stack: string;
}

export type AppContext = Readonly<Record<string, string>>;
