/** Crashes real programs in six languages. Skep must name the reason, however much follows it. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

const crashes = [
  {
    file: 'main.go',
    source: `package main
      func step(n int) { if n == 0 { panic("no lease") }; step(n - 1) }
      func main() { step(30) }`,
    setup: 'go build -o app main.go',
    command: './app',
    reason: /^panic: no lease$/,
  },
  {
    file: 'main.rs',
    source: 'fn main() { panic!("no lease"); }',
    setup: 'rustc -o app main.rs',
    command: 'RUST_BACKTRACE=full ./app',
    reason: /^thread 'main' .*panicked at .*no lease/,
  },
  {
    file: 'table.py',
    source: 'import sqlite3; sqlite3.connect(":memory:").execute("select * from leases")',
    command: 'python3 table.py',
    reason: /^sqlite3.OperationalError: no such table: leases$/,
  },
  {
    file: 'empty.py',
    source: 'import queue; queue.Queue().get_nowait()',
    command: 'python3 empty.py',
    reason: /queue.Empty$/,
  },
  {
    file: 'main.js',
    source: `const step = (n) => (n === 0 ? require('fs').readFileSync('lease') : step(n - 1)); step(30);`,
    command: 'FORCE_COLOR=1 node main.js',
    reason: /^Error: ENOENT: no such file or directory, open 'lease'$/,
  },
  {
    file: 'Main.java',
    source: `class Main {
      static void step(int n) { if (n == 0) throw new IllegalStateException("no lease"); step(n - 1); }
      public static void main(String[] args) { step(30); }
    }`,
    command: 'java Main.java',
    reason: /java.lang.IllegalStateException: no lease$/,
  },
  {
    file: 'main.c',
    source: '#include <assert.h>\nint main() { int lease = 0; assert(lease); }',
    setup: 'cc -o app main.c',
    command: './app',
    reason: /Assertion .lease. failed/,
  },
];

it.each(crashes)(
  'names the reason for the crash of $file',
  async ({ file, source, setup, command, reason }) => {
    const folder = mkdtempSync(join(tmpdir(), 'skep-crash-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const app = { command: `[ $SKEP_INCARNATION = 2 ] || sleep 99; ${command}` };
    const timeline = [{ at: '0s', fault: { kind: 'restart', nodes: 'app', disk: 'keep' } }];
    const scenario = { name: 'crash', setup, cluster: { groups: { app } }, timeline, for: '40s' };
    writeFileSync(join(folder, file), source);
    writeFileSync(join(folder, 'crash.yaml'), JSON.stringify(scenario));
    const args = ['run', join(folder, 'crash.yaml'), '--runner', 'process', '--out', join(folder, 'runs')];
    const { code, stdout, stderr } = await runCli(args, join(folder, 'state'));
    expect(code, stdout + stderr).toBe(1);

    const read = (name: string) => readFileSync(globSync(`${folder}/runs/*/**/${name}`)[0]!, 'utf8');
    const { expectations }: RunRecord = JSON.parse(read('run.json'));
    const { reason: found, detail } = expectations.find(({ outcome }) => outcome === 'failed')!;
    expect(found).toMatchObject({ crash: expect.stringMatching(reason) });
    expect(detail).toMatch(new RegExp(reason, 'm'));
    expect(read('merged.log')).not.toContain('\x1b');
  },
);
