/** The lines of scripts, and the processor time and the memory of programs, on real processes. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-figures-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);
const print = (line: object) => `echo '${JSON.stringify(line)}'`;

async function run(name: string, fields: object) {
  writeFileSync(at(`${name}.yaml`), JSON.stringify({ name, limit: '50s', ...fields }));
  const { code, stdout, stderr } = await runCli(['run', at(`${name}.yaml`), '--out', at(name)], at('state'));
  const [path] = globSync(at(`${name}/**/run.json`));
  return { code, said: stdout + stderr, record: path && JSON.parse(readFileSync(path, 'utf8')) };
}

it.concurrent('counts the observations, tags and messages of scripts, and warns about their metrics', async () => {
  const send = [{ sent: 'a' }, { tags: { cid: 'Qm1' } }, { metrics: { height: 1 } }].map(print).join('; ');
  const get = `until grep -q Qm1 $SKEP_NODES; do sleep 0.1; done
${print({ received: 'a' })}; ${print({ observe: { getMs: 12 } })}`;
  const { code, said, record } = await run('script', {
    cluster: { groups: { app: { count: 2, command: 'sleep 60' } } },
    messages: { nodes: 'app', within: '8s' },
    timeline: [
      { at: '1s', script: { nodes: 'app-1', command: send } },
      { at: '1s', script: { nodes: 'app-2', command: get } },
    ],
    for: '13s',
  });
  expect(code, said).toBe(0);
  expect(record.metrics).toMatchObject({ 'app.getMs.p50': 12, reach: 1 });
  expect(Object.keys(record.metrics)).not.toContain('app.height');
  expect(said).toContain('Skep ignored the metrics that a script printed');
});

it.concurrent('does not let a script keep the values of a hung program fresh', async () => {
  const { code, said, record } = await run('hung', {
    cluster: { groups: { app: { command: `${print({ metrics: { lost: 0 } })}; sleep 60` } } },
    timeline: [{ at: '6s', script: print({ metrics: { lost: 0 }, observe: { getMs: 1 } }) }],
    expect: { metrics: [{ metric: 'app.lost', atMost: 0 }] },
    for: '8s',
    recovery: '1s',
  });
  expect(code, said).toBe(1);
  expect(JSON.stringify(record.expectations)).toContain('old-value');
});

it.concurrent('measures all starts and ended children of the named groups, but no script', async () => {
  const burn = `python3 -c 'import time\nwhile time.process_time() < 0.5: pass'`;
  const hold = `python3 -c 'import time; held = b"x" * 50_000_000; print("up"); time.sleep(60)'`;
  const idle = { command: `${print({ metrics: { cpuMs: 7_000 } })}; sleep 60` };
  const { code, said, record } = await run('usage', {
    cluster: { groups: { busy: { command: `${burn}; ${hold}`, ready: { log: 'up' } }, idle, own: idle } },
    timeline: [
      { at: '0s', script: { nodes: 'idle', command: burn } },
      { at: '0s', fault: { kind: 'restart', nodes: 'busy', disk: 'keep' } },
    ],
    measure: ['busy.cpuMs', 'busy.memoryBytes'],
    expect: { metrics: [{ metric: 'idle.cpuMs', atMost: '200ms' }] },
    for: '7s',
    recovery: '3s',
  });
  expect(code, said).toBe(0);
  expect(record.metrics['busy.cpuMs']).toBeGreaterThan(950);
  expect(record.metrics['busy.memoryBytes']).toBeGreaterThan(50e6);
  expect(record.metrics['busy.memoryBytes']).toBeLessThan(100e6);
  expect(record.metrics['own.cpuMs']).toBe(7_000);
  expect(said).toContain('Skep measured cpuMs itself');
});

it.concurrent('counts the memory that forked processes share once, and no mapped file', async () => {
  writeFileSync(at('mapped'), new Uint8Array(60e6));
  const source = `import mmap, os, time
held = b"x" * 50_000_000
file = mmap.mmap(os.open('mapped', os.O_RDONLY), 0, prot=mmap.PROT_READ)
os.fork(); os.fork()
file[::4096]; print('up'); time.sleep(60)`;
  const app = { command: ['python3', '-c', source], ready: { log: 'up' } };
  const { said, record } = await run('forks', {
    cluster: { groups: { app } },
    measure: ['app.memoryBytes'],
    for: '2s',
  });
  expect(record.metrics['app.memoryBytes'], said).toBeGreaterThan(50e6);
  expect(record.metrics['app.memoryBytes']).toBeLessThan(80e6);
});

it.concurrent('refuses to measure a group that runs no program', async () => {
  const cluster = { peers: 2, groups: { some: { count: 2 } } };
  const { code, said } = await run('peers', { cluster, measure: ['some.cpuMs'], for: '1s' });
  expect(said).toContain('only for programs');
  expect(code).toBe(2);
});
