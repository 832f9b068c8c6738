/** Measures the time from a dry run's request to its parsed answer, if the spec restarts, replaces, adds and removes nodes. */
import { parseArgs } from 'node:util';
import { runnerAbilities } from '@skep/contract';
import { ADMIN_TOKEN, createWorld } from '@skep/control-api/testing';
import { printRows } from './measure.ts';

const NODES = 5_000;
const GOAL_MS = 1_000;

const { values } = parseArgs({ options: { json: { type: 'boolean', default: false } } });
const control = await createWorld();
Object.assign(control.launcher, {
  abilities: runnerAbilities.docker,
  baseRevision: async () => ({ image: 'skep' }),
});
const group = { count: NODES / 4, image: 'app:1' };
const put = (groups: Record<string, object>, dryRun: 'true' | 'false') =>
  control
    .client(ADMIN_TOKEN)
    .applySpec({ params: { cluster: 'large' }, query: { dryRun }, body: { groups } });
await put({ a: group, b: group, c: group, d: group }, 'false');
await control.advance(1_000);

const beforeMs = performance.now();
const { plan } = await put(
  { a: { ...group, command: 'new' }, b: { ...group, image: 'app:2' }, c: group, e: group },
  'true',
);
const planMs = performance.now() - beforeMs;
const planned = [plan.add, plan.restart, plan.replace, plan.remove].flat().length;
printRows([{ nodes: NODES, planned, planMs }], values.json);
if (planMs >= GOAL_MS) process.exitCode = 1;
