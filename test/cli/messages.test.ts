/** A program that floods a ring has exact answers. */
import { copyFileSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

async function flood(count: number, fields: object) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-messages-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  copyFileSync(join(import.meta.dirname, 'flood.py'), join(folder, 'flood.py'));
  const command = ['/usr/bin/python3', '-IS', 'flood.py'];
  const node = { count, command, env: { MESSAGES: 1_000, PAUSE: 0.2 }, ready: { log: 'listening' } };
  const scenario = {
    name: 'ring',
    cluster: { groups: { node } },
    network: { latency: '20ms', topology: 'ring' },
  };
  writeFileSync(join(folder, 'ring.yaml'), JSON.stringify({ ...scenario, ...fields }));
  const { code, stdout, stderr } = await runCli(
    ['run', join(folder, 'ring.yaml'), '--out', folder],
    join(folder, 'state'),
  );
  const read = (file: string) => readFileSync(globSync(join(folder, '*', file))[0]!, 'utf8');
  const rows = (file: string) =>
    read(file)
      .trim()
      .split('\n')
      .slice(1)
      .map((line) => line.split(','));
  return { code, said: stdout + stderr, rows, record: (): RunRecord => JSON.parse(read('run.json')) };
}

it('counts a node behind a partition, and judges only the messages after the recovery', async () => {
  const { code, said, rows, record } = await flood(5, {
    timeline: [
      { at: '1s', fault: { kind: 'partition', nodes: 'node-3', for: '3s' } },
      { at: '7s', leave: 'node-4' },
    ],
    messages: { nodes: 'node', within: '2s', reach: '100%' },
    recovery: '1s',
    expect: { metrics: [{ metric: 'delayMedian', atLeast: '19ms' }] },
  });
  expect(code, said).toBe(0);
  expect(record().metrics.reach).toBeLessThan(1);
  const measured = rows('messages.csv').filter(([, , , status]) => status === 'measured');
  expect(new Set(measured.map((row) => row.slice(4).join()))).toEqual(
    new Set(['4,4,', '4,3,node-3', '3,3,']),
  );
}, 120_000);
