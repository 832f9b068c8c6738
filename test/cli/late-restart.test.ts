/** Faults on a program that is down, on real processes. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunEvent, RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-late-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);

/** After SIGTERM, app-1 needs three seconds to end. So it comes back late from a `stop`. */
const command = `[ $SKEP_SLOT = app-1 ] && trap 'sleep 3; exit' TERM; echo up; while :; do sleep 0.1; done`;

async function run(name: string, faults: [at: string, fault: object][]) {
  const cluster = { reportInterval: '200ms', groups: { app: { count: 2, command, ready: { log: 'up' } } } };
  const timeline = faults.map(([at, fault]) => ({ at, fault }));
  writeFileSync(
    at(`${name}.yaml`),
    JSON.stringify({ name, cluster, timeline, recovery: '2s', limit: '50s' }),
  );
  const { code, stdout } = await runCli(['run', at(`${name}.yaml`), '--out', at(name)], at('state'));
  const read = (file: string) => readFileSync(globSync(at(`${name}/*/${file}`))[0]!, 'utf8');
  const record: RunRecord = JSON.parse(read('run.json'));
  const events: RunEvent[] = read('events.ndjson')
    .match(/.+/g)!
    .map((line) => JSON.parse(line));
  const lifeOf = (slot: string) =>
    events.flatMap((each) => (each.slot === slot && /^program-(?!ready)/.test(each.kind) ? each.kind : []));
  return { code, stdout, faults: record.faults, lifeOf };
}

it.concurrent('lets a fault wait for a program that a timed fault holds, and keeps the order of the timeline', async () => {
  const { code, stdout, faults, lifeOf } = await run('held', [
    ['0s', { kind: 'crash', nodes: 'app-2', for: '2s' }],
    ['0s', { kind: 'pause', nodes: 'app-2', for: '500ms' }],
    ['1s', { kind: 'pause', nodes: 'app-1', for: '500ms' }],
  ]);
  expect(code, stdout).toBe(0);
  expect(faults.map(({ nodes }) => nodes[0])).toEqual(['app-2', 'app-2', 'app-1']);
  expect(faults[1]!.atMs).toBeGreaterThanOrEqual(faults[0]!.atMs + faults[0]!.forMs);
  expect(lifeOf('app-2').slice(-3)).toEqual(['program-started', 'program-paused', 'program-resumed']);
});

it.concurrent('lets a fault on a group wait for a node whose restart is late', async () => {
  const { code, stdout, lifeOf } = await run('late', [
    ['0s', { kind: 'stop', nodes: 'app-1', for: '100ms' }],
    ['1s', { kind: 'pause', nodes: 'app', for: '500ms' }],
  ]);
  expect(code, stdout).toBe(0);
  expect(lifeOf('app-1')).toContain('program-paused');
});

it.concurrent('does not delay a fault on a group for a node that is down as planned', async () => {
  const { code, stdout, lifeOf } = await run('overlap', [
    ['0s', { kind: 'crash', nodes: 'app-1', for: '5s' }],
    ['1s', { kind: 'pause', nodes: 'app', for: '500ms' }],
  ]);
  expect(code, stdout).toBe(0);
  expect(lifeOf('app-1')).not.toContain('program-paused');
});

it.concurrent('does not pass a run with a fault on a program that is down for good', async () => {
  const { code, stdout } = await run('gone', [
    ['0s', { kind: 'crash', nodes: 'app-2' }],
    ['0s', { kind: 'crash', nodes: 'app-2', for: '1s' }],
  ]);
  expect(stdout).toContain('The crash fault found no running program in app-2');
  expect(code).toBe(9);
});
