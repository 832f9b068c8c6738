/**
 * Resets, faults on some ports, custom faults and checks at the end, seen from inside programs.
 * test/verdicts/whole-runs has the rules that need no real process.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { expectFaultsToReachPrograms } from './fault-table.ts';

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
  writeFileSync(
    file,
    JSON.stringify({ name: 'lab', cluster, sampleInterval: '200ms', recovery: '1s', ...fields }),
  );
  const { code, stdout, stderr } = await skep([command, file, '--out', join(folder, 'runs'), ...options]);
  return { code, said: stdout + stderr };
}

const idle = { app: { count: 2, command: 'echo up; exec sleep 999', ready: { log: 'up' }, minReady: '1s' } };
const custom = (fields: object) => ({
  at: '100ms',
  fault: { kind: 'custom', name: 'mine', nodes: 'app-1', ...fields },
});

it.concurrent('a reset makes the run inconclusive if it finds no connection', async () => {
  const timeline = [{ at: '100ms', fault: { kind: 'reset', nodes: 'app' } }];
  const { code, said } = await perform('run', idle, { timeline });
  expect([code, said]).toEqual([9, expect.stringContaining('It had no open TCP connection')]);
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
});

it.concurrent('a hunt does not pass if no fault has happened, and says why', async () => {
  const faults = [{ name: 'never', start: 'echo refused; false' }];
  const fields = {
    recovery: '1s',
    hunt: { nodes: 'app', longest: '1s', faults },
    timeline: [{ at: 'end', script: 'true' }],
  };
  const { code, said } = await perform('hunt', idle, fields, '--runs', '2');
  expect(code).toBe(9);
  expect(said).toMatch(/hit by never.*, but \d faults? did not happen/);
  expect(said).toMatch(/not tried +never\n +The never fault did not happen on app-\d.*refused/);
});

it('programs get resets, faults on ports and custom faults', () => expectFaultsToReachPrograms(skep));

it('a custom fault works through REST, and ends when it is cancelled', async () => {
  writeFileSync(at('up.yaml'), JSON.stringify({ name: 'lab', for: '1s', cluster: { groups: idle } }));
  onTestFinished(async () => void (await skep(['down', '--delete-disks', '--yes'])));
  expect(await skep(['up', at('up.yaml')])).toMatchObject({ code: 0 });
  const log = async () => (await skep(['logs', 'app-1'])).stdout;
  await skep(['fault', JSON.stringify(custom({ start: 'echo on', end: 'echo off', for: '1h' }).fault)]);
  await expect.poll(log, { timeout: 30_000, interval: 500 }).toContain('fault start: on');
  expect(await log()).not.toContain('off');
  await skep(['fault', 'cancel', '1']);
  await expect.poll(log, { timeout: 30_000, interval: 500 }).toContain('fault end: off');
});
