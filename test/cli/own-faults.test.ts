/**
 * Resets, faults on some ports, custom faults, checks at the end and the quiet recovery, seen from inside programs.
 * test/verdicts/whole-runs has the rules that need no real process.
 */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { expectFaultsToReachPrograms, python } from './fault-table.ts';

// The runs mostly wait, so they overlap. The limit holds for each level of `describe`.
vi.setConfig({ testTimeout: 300_000, maxConcurrency: 2 });
const directory = mkdtempSync(join(tmpdir(), 'skep-own-faults-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);
const skep = (args: string[]) => runCli(args, at('state'));

/** Runs or hunts a scenario in a folder of its own. */
async function perform(command: string, groups: object, fields: object, ...options: string[]) {
  const folder = mkdtempSync(at('lab-'));
  const cluster = { reportInterval: '200ms', grace: '1s', groups };
  const file = join(folder, 'lab.yaml');
  writeFileSync(file, JSON.stringify({ name: 'lab', cluster, sampleInterval: '200ms', ...fields }));
  const { code, stdout, stderr } = await skep([command, file, '--out', join(folder, 'runs'), ...options]);
  const read = (pattern: string) => readFileSync(globSync(join(folder, pattern))[0]!, 'utf8');
  return { code, said: stdout + stderr, read };
}

const idle = { app: { count: 2, command: 'echo up; exec sleep 999', ready: { log: 'up' } } };
const custom = (fields: object) => ({
  at: '100ms',
  fault: { kind: 'custom', name: 'mine', nodes: 'app-1', ...fields },
});

it.concurrent('a reset makes the run inconclusive if it finds no connection', async () => {
  const timeline = [{ at: '100ms', fault: { kind: 'reset', nodes: 'app' } }];
  const { code, said } = await perform('run', idle, { timeline });
  expect([code, said]).toEqual([9, expect.stringContaining('It had no open TCP connection')]);
});

it.concurrent('a slow stop is over only when the program has been down for its time', async () => {
  const app = { command: "trap 'sleep 3; exit' TERM; echo up; sleep 999 & wait", ready: { log: 'up' } };
  const timeline = [{ at: '0s', fault: { kind: 'stop', nodes: 'app', for: '1s' } }];
  const { read } = await perform('run', { app }, { timeline });
  const steps = read('runs/*/events.ndjson').match(/program-stopped|fault-ended|fault-finished/g);
  expect(steps).toEqual(['program-stopped', 'fault-finished']);
});

it.concurrent('a fault on a port that no packet uses prevents a pass', async () => {
  const fault = { kind: 'partition', nodes: 'app-1', ports: [7000], for: '1s' };
  const { code, said } = await perform('run', idle, { timeline: [{ at: '100ms', fault }] });
  expect([code, said]).toEqual([9, expect.stringContaining('no packet between nodes used port 7000')]);
});

describe.concurrent('a custom fault', () => {
  it('with mayFail passes if it happens on one of its nodes, and quotes the output of the other', async () => {
    const start = 'test $SKEP_SLOT = app-1 || { echo no quorum; exit 3; }';
    const { code, said } = await perform('run', idle, {
      timeline: [custom({ nodes: 'app', start, mayFail: true })],
    });
    expect([code, said.replace(/\s+/g, ' ')]).toEqual([
      0,
      expect.stringMatching(/The mine fault did not happen on app-2.*exit code 3.*no quorum/),
    ]);
  });

  it('ends the processes of its start command with itself, but not those of its end command or of a script', async () => {
    const hold = (name: string) => `flock $SKEP_DATA/${name} sleep 999 &`;
    const isFree = (name: string) => `flock --nonblock $SKEP_DATA/${name} true`;
    const timeline = [
      { at: '0s', script: hold('script') },
      custom({ start: hold('start'), end: `! ${isFree('start')}`, for: '1s', limit: '5s' }),
      custom({ nodes: 'app-2', start: 'true', end: hold('end'), for: '1s' }),
      { at: 'end', within: '5s', script: isFree('start') },
      { at: 'end', script: { nodes: 'app-2', command: `! ${isFree('end')}` } },
      { at: 'end', script: `! ${isFree('script')}` },
    ];
    const { code, said } = await perform('run', idle, { timeline });
    expect(code, said).toBe(0);
  });

  it('excuses one exit, and restarts the program only after its start command', async () => {
    // The program exits when the file `armed` appears, as at a failpoint.
    const command = `test $SKEP_INCARNATION = 1 || test -e $SKEP_DATA/prepared || exit 7
      echo up; until test -e $SKEP_DATA/armed; do sleep 0.1; done; rm $SKEP_DATA/armed; exit 2`;
    const start = 'touch $SKEP_DATA/armed; sleep 2; touch $SKEP_DATA/prepared';
    const timeline = [custom({ start, exits: true }), { at: 'end', script: 'test $SKEP_INCARNATION = 2' }];
    const { code, said } = await perform('run', { app: { command, ready: { log: 'up' } } }, { timeline });
    expect(code, said).toBe(0);
  });
});

describe.concurrent('a check at the end', () => {
  it('waits for the faults and the recovery, and is repeated within its time', async () => {
    const fault = custom({ start: 'true', end: 'date +%s >$SKEP_DATA/ended', for: '2s' });
    const command = `test $(date +%s) -ge $(($(cat $SKEP_DATA/ended) + 2)) && touch $SKEP_DATA/in-time || exit 0
      test -e $SKEP_DATA/tried || { touch $SKEP_DATA/tried; exit 1; }`;
    const timeline = [
      { at: 'end', within: '1m', script: { nodes: 'app-1', command } },
      { at: 'end', script: { nodes: 'app-1', command: 'test -e $SKEP_DATA/in-time' } },
      fault,
    ];
    const { code, said } = await perform('run', idle, { timeline, recovery: '2s' });
    expect([code, said]).toEqual([0, expect.stringContaining('(try 2) passed on 1 of 1 nodes')]);
  });

  it('fails the run, and quotes the end of its output', async () => {
    const script = 'seq 100; test $SKEP_SLOT = app-1';
    const { code, said } = await perform('run', idle, { timeline: [{ at: 'end', script }] });
    expect([code, said]).toEqual([
      1,
      expect.stringMatching(/failed on 1 of 2 nodes\. app-2.*\b90\n.*\b99\n/s),
    ]);
  });

  it('does not blame the program for a missing tool in a pipe', async () => {
    const timeline = [{ at: 'end', script: 'no-such-tool | grep -q ok' }];
    const { code, said } = await perform('run', idle, { timeline });
    expect([code, said]).toEqual([9, expect.stringMatching(/no-such-tool\s+does\s+not\s+exist/)]);
  });

  it('is no pass if it never ran', async () => {
    const fields = { timeline: [{ at: 'end', script: 'true' }], recovery: '1m', limit: '2s' };
    const { code, said } = await perform('run', idle, fields);
    expect([code, said]).toEqual([9, expect.stringMatching(/– check +undecided.*reached its limit/s)]);
  });
});

describe.concurrent('a hunt with a check and faults of its own', () => {
  const hunt = (faults: unknown[], script: string, ...options: string[]) =>
    perform(
      'hunt',
      idle,
      { recovery: '1s', hunt: { nodes: 'app', longest: '1s', faults }, timeline: [{ at: 'end', script }] },
      ...options,
    );
  const never = { name: 'never', start: 'echo refused; false' };

  it('shrinks the failure of the check to one custom fault', async () => {
    const faults = [{ name: 'spoil', start: 'touch $SKEP_DATA/spoiled' }, 'pause'];
    const { code, said, read } = await hunt(faults, 'echo looking; ! ls $SKEP_DATA/spoiled', '--jobs', '3');
    expect([code, said]).toEqual([1, expect.stringMatching(/hit by spoil .*the check .* \(5 of 5 reruns\)/)]);
    expect(said).toMatch(/It also failed after app-\d was hit by spoil at \d+ s\./);
    expect(read('lab.found-1.yaml')).not.toMatch(/pause|always/);
    expect(said).toContain('  | looking');
    expect(read('runs/*/*/finding.md')).toMatch(/touch \$SKEP_DATA\/spoiled.*Run .*ls \$SKEP_DATA\/spoiled/s);
  });

  it('calls a test broken if its check fails without faults', async () => {
    expect((await hunt(['pause'], 'false')).said).toContain('The test is broken');
  });

  it('does not pass if no fault has happened, and says why', async () => {
    const { code, said } = await hunt([never], 'true', '--runs', '2');
    expect(code).toBe(9);
    expect(said).toMatch(/hit by never.*, but \d faults? did not happen/);
    expect(said).toMatch(/not tried +never\n +The never fault did not happen on app-\d.*refused/);
  });
});

describe.concurrent('a quiet recovery', () => {
  /** Sends all its values to the other node at each write. */
  const store = python(`import http.server, os, socket, threading
values = set()
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(('', 7000))
def push(): udp.sendto(' '.join(values.copy()).encode(), (os.environ['SKEP_NEIGHBOURS'], 7000))
def listen():
    while True: values.update(udp.recv(65000).decode().split())
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != '/': values.add(self.path[1:]); push()
        self.send_response(200); self.end_headers(); self.wfile.write(' '.join(values.copy()).encode())
    def log_message(*_): pass
threading.Thread(target=listen, daemon=True).start()
http.server.ThreadingHTTPServer(('', 8000), Handler).serve_forever()`);

  it('fails a store that catches up only at its next write', async () => {
    const commands = { add: 'curl -fs localhost:8000/$SKEP_VALUE', read: 'curl -fs localhost:8000' };
    const { code, said, read } = await perform(
      'run',
      { store: { ...store, count: 2, ready: { tcp: 8000 } } },
      {
        workload: { nodes: 'store', ...commands, rate: 8, quietRecovery: true },
        recovery: '3s',
        timeline: [{ at: '500ms', fault: { kind: 'partition', nodes: 'store-1', for: '3s' } }],
        // A run that waited for its next sample would stop the adds too late.
        sampleInterval: '2s',
      },
    );
    expect([code, said]).toEqual([
      1,
      expect.stringMatching(/still lacked \d+ values.*caught up only after new adds/),
    ]);
    // Skep's own pause is no outage of the store.
    const { metrics, faults, durationMs } = JSON.parse(read('runs/*/run.json'));
    expect(metrics.longestOutage).toBeLessThan(durationMs - faults[0].forMs - 3_000);
  });
});

it('programs get resets, faults on ports and custom faults', () => expectFaultsToReachPrograms(skep));

it('a custom fault works through REST, and ends when it is cancelled', async () => {
  writeFileSync(at('up.yaml'), JSON.stringify({ name: 'lab', for: '1s', cluster: { groups: idle } }));
  onTestFinished(async () => void (await skep(['down', '--delete-disks', '--yes'])));
  expect(await skep(['up', at('up.yaml')])).toMatchObject({ code: 0 });
  const log = async () => (await skep(['logs', 'app-1'])).stdout;
  await skep(['fault', JSON.stringify(custom({ start: 'echo on', end: 'echo off', for: '1h' }).fault)]);
  await expect.poll(log, { timeout: 30_000, interval: 250 }).toContain('fault start: on');
  expect(await log()).not.toContain('off');
  await skep(['fault', 'cancel', '1']);
  await expect.poll(log, { timeout: 30_000, interval: 250 }).toContain('fault end: off');
});
