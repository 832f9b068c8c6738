/** Who owns a cluster, and what follows from that. The cluster of a run is one whose owner is `run`. All others are lasting. */
import * as z from 'zod';
import { CaptureSettings, EntryLogSettings } from './programs.ts';
import { Watches } from './strategy.ts';

export const Owner = z
  .enum(['run', 'stack', 'compose'])
  .describe('A cluster with an owner takes a new spec only from that owner.');
export type Owner = z.infer<typeof Owner>;

export const RunSettings = z
  .strictObject({
    isKept: z
      .literal(true)
      .optional()
      .describe('Lets the cluster outlive the control API, as `skep run --keep` needs.'),
    isRehearsal: z
      .literal(true)
      .optional()
      .describe(
        'Gives the programs disks and repeated checks, as an update needs. The disks end with the cluster.',
      ),
    watches: Watches.optional().describe(
      'Bounds of metrics of groups. A node emits `metric-crossed` when a value crosses one.',
    ),
    usageMetrics: z
      .array(
        z
          .string()
          .max(50)
          .regex(/^[\w-]+\.(cpuMs|memoryBytes)$/, 'Write GROUP.cpuMs or GROUP.memoryBytes.'),
      )
      .max(200)
      .optional()
      .describe('Metrics of programs that Skep measures, such as `app.cpuMs` and `app.memoryBytes`.'),
    capture: CaptureSettings.optional().describe('Saves the packets of programs, for `skep run --capture`.'),
    entryLog: EntryLogSettings.optional().describe(
      'Makes programs report each observation and message with its time.',
    ),
  })
  .meta({
    id: 'RunSettings',
    description: 'What a run needs from its own cluster. Only the owner `run` can set it.',
  });
export type RunSettings = z.infer<typeof RunSettings>;

export interface Ownership {
  readonly owner?: Owner | undefined;
  readonly run?: RunSettings | undefined;
}

/** Ask for the rule that you need, instead of comparing owners. */
export interface OwnerRules {
  /** Whether its programs get disks that outlive their machines. */
  readonly hasDisks: boolean;
  /** Whether those disks are deleted with the cluster. */
  readonly deletesDisks: boolean;
  /** Whether the `ready` check of a program goes on after its start. */
  readonly repeatsChecks: boolean;
  /**
   * Whether its nodes have data and an identity to lose. Skep then leaves a node running when it is unsure, waits for a slow stop, and
   * replaces a program only with proof that the old one has ended.
   */
  readonly protectsNodes: boolean;
  /** Whether a node that is down, or a ring without a leader, is a problem to report. A run breaks its nodes on purpose. */
  readonly raisesAlarms: boolean;
  /** Whether its replacements come before the new nodes of all clusters. A run kills and adds nodes on a timeline, so it must not wait. */
  readonly healsBeforeGrowth: boolean;
  /** Whether Skep deletes what its old machines and versions have left. A run is short, and needs all its logs. */
  readonly limitsHistory: boolean;
  /** Whether `skep run --cluster` may use it. */
  readonly acceptsRuns: boolean;
  /** Whether it is ephemeral: the control API deletes it at its shutdown. An agent that exits after `orphanMs` also deletes its own data. */
  readonly endsWithControlApi: boolean;
  /** Whether `public` has an effect. The owner then provides the security groups and the Elastic IPs. */
  readonly opensPorts: boolean;
  /** Whether its groups may have `iamRole`. The owner then provides the roles. */
  readonly hasIamRoles: boolean;
}

const ofLastingCluster: OwnerRules = {
  hasDisks: true,
  deletesDisks: false,
  repeatsChecks: true,
  protectsNodes: true,
  raisesAlarms: true,
  healsBeforeGrowth: true,
  limitsHistory: true,
  acceptsRuns: true,
  endsWithControlApi: false,
  opensPorts: false,
  hasIamRoles: false,
};

const ofStack: OwnerRules = { ...ofLastingCluster, opensPorts: true, hasIamRoles: true };

const ofRun: OwnerRules = {
  hasDisks: false,
  deletesDisks: false,
  repeatsChecks: false,
  protectsNodes: false,
  raisesAlarms: false,
  healsBeforeGrowth: false,
  limitsHistory: false,
  acceptsRuns: false,
  endsWithControlApi: true,
  opensPorts: false,
  hasIamRoles: false,
};

const ofRehearsal: OwnerRules = { ...ofRun, hasDisks: true, deletesDisks: true, repeatsChecks: true };

/** The rules of a cluster, from its view or its row. */
export function rulesOf({ owner, run }: Ownership): OwnerRules {
  if (owner === 'stack') return ofStack;
  if (owner !== 'run') return ofLastingCluster;
  const rules = run?.isRehearsal ? ofRehearsal : ofRun;
  return run?.isKept ? { ...rules, endsWithControlApi: false } : rules;
}
