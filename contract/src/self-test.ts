/** Self-tests, in which every serving node checks its environment. */
import * as z from 'zod';
import { Generation, SlotName } from './identity.ts';

/** Identifies a self-test run. */
export const SelfTestId = z.string().regex(/^[0-9a-f]{16}$/);

/** The result of one check on one node. */
export const SelfTestCheck = z
  .object({
    name: z.enum(['ring', 'dht', 'transfer', 'disk', 'clock']),
    outcome: z.enum(['passed', 'failed', 'skipped']),
    /** The measurement, the error, or the reason for skipping the check. */
    detail: z.string().max(400),
    tookMs: z.number().min(0).max(86_400_000),
  })
  .meta({ id: 'SelfTestCheck' });
export type SelfTestCheck = z.infer<typeof SelfTestCheck>;

const Checks = z.array(SelfTestCheck).max(16);

/** A node's report after it has finished its checks. */
export const SelfTestReport = z.strictObject({ id: SelfTestId, checks: Checks.min(1) });
export type SelfTestReport = z.infer<typeof SelfTestReport>;

/** `missing`: the node did not report in time. */
export const SelfTestResult = z
  .object({
    slot: SlotName,
    generation: Generation,
    outcome: z.enum(['passed', 'failed', 'missing']),
    checks: Checks,
  })
  .meta({ id: 'SelfTestResult' });
export type SelfTestResult = z.infer<typeof SelfTestResult>;

/** Covers all nodes that were serving when the run started. */
export const SelfTestRun = z
  .object({
    id: SelfTestId,
    state: z.enum(['running', 'done']),
    startedAtMs: z.number(),
    /** Nodes that have not reported by this time count as `missing`. */
    untilMs: z.number(),
    /** How many nodes are tested. */
    nodes: z.int().min(0),
    /** Sorted by role and slot number. A finished run has one result per node. */
    results: z.array(SelfTestResult),
  })
  .meta({ id: 'SelfTestRun', description: 'One run of the self-tests of a cluster.' });
export type SelfTestRun = z.infer<typeof SelfTestRun>;

/** True if the run has finished and every node passed. */
export function hasPassed({ state, results }: SelfTestRun): boolean {
  return state === 'done' && results.every(({ outcome }) => outcome === 'passed');
}
