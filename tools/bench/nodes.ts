/**
 * Measures what a node costs on the process runner, beside Mininet. Run it on an idle computer, because the processor
 * times are those of the whole computer. Mininet's hosts have no agents, delay or metrics.
 *
 * `--round-trip` names a scenario that measures round trips beside busy nodes. `--against` names the `skep` command of
 * another commit, which then takes the place of Mininet. Both commands also run the tutorial.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { printRows, skepProgram } from './measure.ts';

const SETTLE_MS = 6_000;
const WINDOW_MS = 9_000;
const MININET = `import sys, time
from mininet.net import Mininet
from mininet.nodelib import LinuxBridge
from mininet.topo import SingleSwitchTopo
# Otherwise Mininet would raise limits of the kernel for the whole computer.
Mininet.inited = True
net = Mininet(SingleSwitchTopo(int(sys.argv[1])), switch=LinuxBridge, controller=None)
net.start()
for host in net.hosts:
    host.cmd('sleep 600 &')
print('cluster-serving', file=sys.stderr)
time.sleep(int(sys.argv[2]))
net.stop()`;

const { values } = parseArgs({
  options: {
    // With the router, 249 nodes take 250 network namespaces.
    nodes: { type: 'string', default: '50,249' },
    'round-trip': { type: 'string' },
    against: { type: 'string' },
    repeats: { type: 'string', default: '1' },
    json: { type: 'boolean', default: false },
  },
});
const folder = mkdtempSync(join(tmpdir(), 'skep-bench-nodes-'));
process.on('exit', () => rmSync(folder, { recursive: true }));

const busySeconds = () =>
  cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / 1_000;
const listProcesses = () => globSync('/proc/[0-9]*');

/** The proportional set size of a process. The nodes' own `sleep` does not count. */
function mibOf(path: string): number {
  try {
    if (readFileSync(`${path}/comm`, 'utf8') === 'sleep\n') return 0;
    return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`${path}/smaps_rollup`, 'utf8'))![1]) / 1_024;
  } catch {
    return 0;
  }
}

/** Runs a command that prints `cluster-serving`, and then stays idle for a while. */
async function measureIdle(command: string, args: string[]) {
  const earlier = new Set(listProcesses());
  const startMs = performance.now();
  const child = spawn(command, args, { cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] });
  const lines: string[] = [];
  const serving = Promise.withResolvers<void>();
  createInterface(child.stderr).on('line', (line) => {
    lines.push(line);
    if (line.includes('cluster-serving')) serving.resolve();
  });
  const ended = once(child, 'close').then(([code]) => {
    if (code !== 0) throw new Error(`${command} failed:\n${lines.join('\n')}`);
  });
  await Promise.race([serving.promise, ended]);
  const startSeconds = (performance.now() - startMs) / 1_000;
  await setTimeout(SETTLE_MS);
  const busyBefore = busySeconds();
  await setTimeout(WINDOW_MS);
  const cores = (busySeconds() - busyBefore) / (WINDOW_MS / 1_000);
  const added = listProcesses().filter((path) => !earlier.has(path));
  const mib = added.reduce((sum, path) => sum + mibOf(path), 0);
  await ended;
  return { 'start (s)': startSeconds, 'memory (MiB)': mib, 'idle (cores)': cores };
}

const skep = (program: string, ...args: string[]) =>
  execFileSync(process.execPath, [program, ...args], { cwd: folder, encoding: 'utf8', stdio: 'pipe' });

// This also builds Skep, which must not count as a part of the start.
skep(skepProgram, 'new', 'program');
const other = values.against && resolve(values.against);
if (other) skep(other, '--version');

const idleSeconds = (SETTLE_MS + WINDOW_MS) / 1_000 + 3;
const rows = [];
for (const nodes of values.nodes.split(',').map(Number)) {
  const cluster = { groups: { node: { count: nodes, command: ['sleep', '600'] } } };
  const scenario = { name: 'idle', cluster, network: { latency: '20ms' }, for: `${idleSeconds}s` };
  writeFileSync(join(folder, 'idle.yaml'), JSON.stringify(scenario));
  const mininet = ['unshare', '--net', '/usr/bin/python3', '-c', MININET, String(nodes), String(idleSeconds)];
  const runIdle = (program: string) => [process.execPath, program, 'run', 'idle.yaml'];
  const tools = {
    Skep: runIdle(skepProgram),
    ...(other ? { [other]: runIdle(other) } : { Mininet: mininet }),
  };
  for (let repeat = 0; repeat < Number(values.repeats); repeat++) {
    for (const [tool, [command, ...args]] of Object.entries(tools))
      rows.push({ tool, nodes, ...(await measureIdle(command!, args)) });
  }
}
printRows(rows, values.json);

if (other) {
  const tutorials = [skepProgram, other].map((program) => {
    const busyBefore = busySeconds();
    skep(program, 'run', 'replicas.yaml');
    return { 'tutorial with': program, 'processor time (s)': busySeconds() - busyBefore };
  });
  printRows(tutorials, values.json);
}

if (values['round-trip'] !== undefined) {
  const format = values.json ? ['--json'] : [];
  console.log(skep(skepProgram, 'run', resolve(values['round-trip']), '--out', folder, ...format));
}
