/** Self-tests, in which every serving node checks its environment or runs a script. */
import * as z from 'zod';
import { Generation, SlotName } from './identity.ts';
import { scriptLimits } from './script.ts';

/** Identifies a self-test run. */
export const SelfTestId = z.string().regex(/^[0-9a-f]{16}$/);

/** The result of one check on one node. */
export const SelfTestCheck = z
  .object({
    name: z.enum(['ring', 'dht', 'transfer', 'disk', 'clock', 'script']),
    /** `inconclusive`: the node could not carry out the check, for example without the script's interpreter. */
    outcome: z.enum(['passed', 'failed', 'skipped', 'inconclusive']),
    /** The measurement, the error, or the reason for skipping the check. */
    detail: z.string().max(400),
    /** The end of a script's stdout and stderr. */
    output: z.string().max(scriptLimits.outputCharacters).optional(),
    tookMs: z.number().min(0).max(86_400_000),
  })
  .meta({ id: 'SelfTestCheck' });
export type SelfTestCheck = z.infer<typeof SelfTestCheck>;

const Checks = z.array(SelfTestCheck).max(16);

/** A node's report after it has finished its checks. */
export const SelfTestReport = z.object({ id: SelfTestId, checks: Checks.min(1) });
export type SelfTestReport = z.infer<typeof SelfTestReport>;

/** `missing`: the node did not serve, or did not report in time. */
export const SelfTestResult = z
  .object({
    slot: SlotName,
    generation: Generation,
    outcome: z.enum(['passed', 'failed', 'inconclusive', 'missing']),
    checks: Checks,
  })
  .meta({ id: 'SelfTestResult' });
export type SelfTestResult = z.infer<typeof SelfTestResult>;

/** Covers all nodes of a lasting cluster. In the cluster of a run, it covers those that were serving at its start. */
export const SelfTestRun = z
  .object({
    id: SelfTestId,
    state: z.enum(['running', 'done']),
    /** The name of the script. Absent for the built-in checks. */
    script: z.string().optional(),
    startedAtMs: z.number(),
    /** Nodes that have not reported by this time count as `missing`. */
    untilMs: z.number(),
    /** How many nodes are tested. */
    nodes: z.int().min(0),
    /** Sorted by role and slot number, with the nodes that did not serve last. A finished run has one result per node. */
    results: z.array(SelfTestResult),
  })
  .meta({ id: 'SelfTestRun', description: 'One run of the self-tests of a cluster.' });
export type SelfTestRun = z.infer<typeof SelfTestRun>;

/** Combines the outcomes of checks or nodes. One failure decides it, even if other results are missing. */
export function combinedOutcome(
  parts: readonly Pick<SelfTestCheck | SelfTestResult, 'outcome'>[],
): 'passed' | 'failed' | 'inconclusive' {
  const outcomes = new Set(parts.map(({ outcome }) => outcome));
  if (outcomes.has('failed')) return 'failed';
  return outcomes.size === 0 || outcomes.has('inconclusive') || outcomes.has('missing')
    ? 'inconclusive'
    : 'passed';
}

/** True if the run has finished and every node passed. */
export function hasPassed({ state, results }: SelfTestRun): boolean {
  return state === 'done' && results.every(({ outcome }) => outcome === 'passed');
}
