/** Failures that a shell or the kernel hides from a plain exit code or a list of processes. These need real processes. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it, vi } from 'vitest';

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

const directory = mkdtempSync(join(tmpdir(), 'skep-hidden-'));
afterAll(() => rmSync(directory, { recursive: true }));
writeFileSync(join(directory, 'check.sh'), 'false\ntrue\n');
let runs = 0;

async function resultOf(app: object, fields: object): Promise<string> {
  runs += 1;
  const path = join(directory, `${runs}.yaml`);
  const groups = { app: { command: 'exec sleep 1d', ...app } };
  writeFileSync(
    path,
    JSON.stringify({ name: 'hidden', limit: '50s', recovery: '1s', cluster: { groups }, ...fields }),
  );
  const { code, stdout, stderr } = await runCli(
    ['run', path, '--out', `${path}.out`],
    join(directory, 'state'),
  );
  return `${code} ${stdout}${stderr}`;
}

const check = (script: object) => ({ timeline: [{ at: 'end', script: { nodes: 'app', ...script } }] });
const python = (...lines: string[]) => ({
  command: ['python3', '-c', lines.join('\n')],
  ready: { log: 'done' },
});
const bound = (metric: string, atMost: string) => ({ for: '2s', expect: { metrics: [{ metric, atMost }] } });
const crash = `sh -c 'sleep 2; kill -SEGV $$'`;

const forking = (handler: string) =>
  python(
    'import os, signal, time',
    `signal.signal(signal.SIGCHLD, ${handler})`,
    'if os.fork() == 0: os._exit(0)',
    "print('done'); time.sleep(90)",
  );
const sharing = (step: string) =>
  python(
    'import time',
    'from multiprocessing.shared_memory import SharedMemory',
    'for i in range(12):',
    `    m = SharedMemory(create=True, size=5 << 20); m.buf[:] = b'x' * (5 << 20); ${step}`,
    "print('done'); time.sleep(90)",
  );

it.concurrent.each([
  ['a check whose first line fails', {}, check({ command: 'false\ntrue' }), /^1 /],
  ['a file whose first line fails', {}, check({ file: './check.sh' }), /^1 /],
  [
    'a fault whose first line fails',
    {},
    { timeline: [{ at: '0s', fault: { kind: 'custom', name: 'mine', nodes: 'app', start: 'false\ntrue' } }] },
    /^9 .*did not happen/s,
  ],
  [
    'a ready command whose first line fails',
    { ready: { command: 'false\ntrue', within: '2s' } },
    { for: '1s' },
    /^9 .*not ready/s,
  ],
  [
    'a workload whose first add fails before its last line, and so is not acknowledged',
    {},
    {
      recovery: '2s',
      workload: {
        nodes: 'app',
        add: 'mkdir $SKEP_DATA/first 2>/dev/null && works=false || works=true\n$works\nif $works; then echo $SKEP_VALUE >>$SKEP_DATA/set; fi',
        read: 'touch $SKEP_DATA/set; cat $SKEP_DATA/set',
      },
    },
    /^0 /,
  ],
  ['a check that sh cannot run', {}, check({ command: 'set -euo pipefail' }), /^9 .*runs in bash/s],
  [
    'a traceback before another command',
    { command: 'sleep 2; python3 -c 1/0; echo done' },
    { for: '4s' },
    /^9 .*ZeroDivisionError/s,
  ],
  [
    'a crash before another command',
    { command: `${crash}; echo done` },
    { for: '4s' },
    /^9 .*Segmentation fault/s,
  ],
  [
    'a server that ignores its children',
    forking('signal.SIG_IGN'),
    bound('app.cpuMs', '30s'),
    /^9 .*ignores SIGCHLD/s,
  ],
  [
    'a leak in /dev/shm',
    sharing('m.close()'),
    bound('app.memoryBytes', '50 MiB'),
    // On a busy computer, a missed bound is inconclusive. Skep must still have seen the leak.
    /^(1 |9 .*starved the nodes.*app\.memoryBytes failed)/s,
  ],
])('judges %s', async (_, app, fields, result) => {
  expect(await resultOf(app, fields)).toMatch(result);
});

it.concurrent('passes the programs and scripts that only look like such failures', async () => {
  const groups = {
    app: { command: `false\nwhile :; do echo '{"metrics": {"up": 1}}'; sleep 0.5; done` },
    survivor: { command: 'sleep 2; sh -c "echo Error: retry"' },
    advised: { command: ['bash', '-eo', 'pipefail', '-c', 'sleep 2 | cat'] },
    parent: forking('lambda *_: os.wait()'),
    mapper: sharing('globals()[i] = m'),
  };
  const observe = `for n in $(seq 20); do echo '{"observe": {"getMs": 1}}'; sleep 0.1; done`;
  const timeline = [
    { at: '0s', script: { nodes: 'app', command: observe } },
    { at: 'end', script: { nodes: 'app', command: 'sh -c yes | grep -q y\nfalse || true' } },
  ];
  const metrics = [
    // The observations of a script may end with the script.
    { metric: 'app.getMs.p99', atMost: '1s' },
    { metric: 'parent.cpuMs', atMost: '30s' },
    // Mapped files in /dev/shm count once.
    { metric: 'mapper.memoryBytes', atMost: '110 MiB' },
  ];
  expect(await resultOf({}, { cluster: { groups }, timeline, expect: { metrics }, for: '10s' })).toMatch(
    /^0 /,
  );
});
