/** Runs two programs on this computer's kernel. The first sends datagrams, and the second counts them. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

const program = (count: number, pauseS: number) => `import json, os, socket, threading, time
first, second = os.environ['SKEP_PEERS'].split()
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(('0.0.0.0', 7000))
print('started')
done = 0
# Values expire, and a busy computer needs seconds for the datagrams.
def report():
    while True:
        print(json.dumps({'metrics': {'done': done}}))
        time.sleep(0.5)
threading.Thread(target=report).start()
if os.environ['SKEP_ADDRESS'] == first:
    while not os.path.exists(os.environ['START_FILE']):
        time.sleep(0.1)
    for _ in range(${count}):
        link.sendto(b'x', (second, 7000))
        if ${pauseS}:
            time.sleep(${pauseS})
else:
    for _ in range(${count}):
        link.recv(1)
done = 1
time.sleep(600)`;

async function run(source: string, latency: string, steps: object[], doneNodes: number) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-delay-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const startFile = join(folder, 'start');
  const app = {
    count: 2,
    command: ['python3', '-uc', source],
    env: { START_FILE: startFile },
    ready: { log: 'started' },
  };
  const scenario = {
    name: 'delay',
    cluster: { groups: { app } },
    network: { latency },
    timeline: [{ at: '0s', script: { command: `touch ${startFile}` } }, ...steps],
    for: '8s',
    expect: { metrics: [{ metric: 'app.done.sum', atLeast: doneNodes, within: '20s' }] },
  };
  const file = join(folder, 'delay.yaml');
  writeFileSync(file, JSON.stringify(scenario));
  const { code, stdout, stderr } = await runCli(
    ['run', file, '--out', join(folder, 'out')],
    join(folder, 'state'),
  );
  expect(code, stdout + stderr).toBe(0);
  return { stdout, record: JSON.parse(readFileSync(globSync(join(folder, 'out/**/run.json'))[0]!, 'utf8')) };
}

it('delivers the packets that are on their way when a fault starts or ends', async () => {
  const step = { at: '2s', fault: { kind: 'degrade', nodes: 'app-2', delay: '10ms', for: '2s' } };
  const { stdout } = await run(program(100, 0.05), '500ms', [step], 2);
  expect(stdout).not.toContain('overflowed');
});

it('warns of an overloaded computer, records the lateness, and still passes', async () => {
  const spin = `import subprocess
for _ in range(${cpus().length}):
    subprocess.Popen(['sh', '-c', 'while :; do :; done'])
`;
  const { stdout, record } = await run(spin + program(100, 0.01), '20ms', [], 2);
  expect(stdout).toMatch(/! The computer was overloaded: its cores were \d+% busy/);
  if (record.kernel.delay === 'nfqueue') expect(record.lateness.packets).toBeGreaterThanOrEqual(100);
});

it('warns if the queue overflows', async ({ skip }) => {
  // The queue holds 100,000 packets, and none leaves it during the run.
  const { stdout, record } = await run(program(110_000, 0), '30s', [], 1);
  skip(record.kernel.delay === 'netem', 'This kernel has netem.');
  expect(stdout).toContain('! The queue that delays packets overflowed on app-2,');
  expect(record.overflowed).toEqual(['app-2']);
});
