/** Floods a random graph. Each delivery should take as long as its shortest path, and the number of copies is known too. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { RunRecord } from '@skep/contract';
import { root } from '../current-build.ts';
import { median, printRows, skepProgram } from './measure.ts';

const LATENCY_MS = 20;
const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '100' },
    degree: { type: 'string', default: '4' },
    messages: { type: 'string', default: '30' },
    pause: { type: 'string', default: '0.5' },
    json: { type: 'boolean', default: false },
  },
});
const [count, messages] = [Number(values.nodes), Number(values.messages)];
const folder = mkdtempSync(join(tmpdir(), 'skep-bench-messages-'));
process.on('exit', () => rmSync(folder, { recursive: true }));

const command = ['/usr/bin/python3', '-IS', join(root, 'test/cli/flood.py')];
const node = {
  count,
  command,
  env: { MESSAGES: messages, PAUSE: values.pause },
  ready: { log: 'listening' },
};
const scenario = {
  name: 'flood',
  cluster: { groups: { node } },
  network: { latency: `${LATENCY_MS}ms`, topology: { random: Number(values.degree) } },
  messages: { nodes: 'node', within: '3s' },
  // The sender's pauses take a little longer than planned.
  for: `${Math.ceil(1.1 * messages * Number(values.pause)) + 7}s`,
};
writeFileSync(join(folder, 'flood.yaml'), JSON.stringify(scenario));
execFileSync(process.execPath, [skepProgram, 'run', 'flood.yaml'], { cwd: folder, stdio: ['ignore', 2, 2] });

const pathOf = (file: string) => globSync(join(folder, 'runs/*', file))[0]!;
const { edges = [] }: RunRecord = JSON.parse(readFileSync(pathOf('run.json'), 'utf8'));
// A breadth-first search. The loop also visits the nodes that it adds.
const shortestMs = new Map([['node-1', 0]]);
for (const [slot, ms] of shortestMs) {
  const neighbours = edges
    .filter(({ from, to }) => from === slot || to === slot)
    .flatMap(({ from, to }) => [from, to]);
  for (const next of neighbours) if (!shortestMs.has(next)) shortestMs.set(next, ms + LATENCY_MS);
}
const rows = readFileSync(pathOf('deliveries.csv'), 'utf8')
  .trim()
  .split('\n')
  .slice(1)
  .map((line) => line.split(','));
const ratios = rows
  .map(([, , , slot, delayMs]) => Number(delayMs) / shortestMs.get(slot!)!)
  .sort((one, other) => one - other);
const copies = rows.reduce((sum, row) => sum + Number(row[5]), 0);
// Each node passes a message on once to each neighbour, except the one from which it came.
const sentCopies = messages * (2 * edges.length - (count - 1));
printRows(
  [
    {
      deliveries: `${rows.length} of ${messages * (count - 1)}`,
      copies: `${copies} of ${sentCopies}`,
      'delay / path: min': ratios[0]!,
      median: median(ratios),
      p90: ratios[Math.floor(0.9 * ratios.length)]!,
      'report (MB)': statSync(pathOf('report.html')).size / 1e6,
    },
  ],
  values.json,
);
