/** A node behaves like an ordinary machine, and its owner can look inside: one suite for processes and Docker. */
import { chmodSync, copyFileSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { type Running, startCli } from 'skep/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';

export interface MachineRunner {
  /** Whether the platform itself gives its machines no `::1`. */
  readonly lacksLocalIpv6?: () => boolean;
  /** The options of `skep run` that choose the runner. */
  flags?(): string[];
  start?: (args: readonly string[], state: string) => Running;
}

const PATIENCE = { timeout: 60_000, interval: 500 };

/** A folder that every user may use, and commands that run there. Their processes end with the test. */
export function machineBench({ flags = () => [], start = startCli }: MachineRunner = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-machine-'));
  chmodSync(folder, 0o777);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const startSkep = (...args: string[]) => {
    const running = start(args, join(folder, 'state'));
    onTestFinished(async () => {
      running.child.kill('SIGINT');
      await running.finished;
    });
    return running;
  };
  const pathOf = (name: string, file: string) => globSync(join(folder, name, '*', file))[0]!;
  return {
    folder,
    startSkep,
    pathOf,
    skep: (...args: string[]) => startSkep(...args).finished,
    startRun(scenario: { name: string } & Record<string, unknown>, ...more: string[]) {
      const file = join(folder, `${scenario.name}.yaml`);
      writeFileSync(file, JSON.stringify(scenario));
      return startSkep('run', file, '--out', join(folder, scenario.name), ...flags(), ...more);
    },
    recordOf: (name: string): RunRecord => JSON.parse(readFileSync(pathOf(name, 'run.json'), 'utf8')),
  };
}

const server = `import http.server, os
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200); self.end_headers()
        self.wfile.write(f"start {os.environ['SKEP_INCARNATION']}".encode().ljust(300_000))
page = http.server.ThreadingHTTPServer(('127.0.0.1', 80), Page)
print('I serve'); page.serve_forever()`;

export function describeMachine(title: string, runner: MachineRunner): void {
  describe(`a node on ${title}`, { timeout: 120_000 }, () => {
    it('is an ordinary machine', async () => {
      const { folder, startRun, recordOf } = machineBench(runner);
      copyFileSync(join(import.meta.dirname, 'machine.py'), join(folder, 'machine.py'));
      const app = { count: 2, files: ['machine.py'], command: ['/usr/bin/python3', 'machine.py'] };
      const run = startRun({ name: 'probes', cluster: { groups: { app } }, waitFor: ['app'] });
      const { code, stdout, stderr } = await run.finished;
      expect(code, stdout + stderr).toBe(0);
      const [one, other] = recordOf('probes').nodes!.histories.map(({ values }) => values);
      expect(other).toMatchObject({
        opens_output: 'yes',
        sees_own_devices: 'yes',
        sees_cgroups: 'yes',
        pings: 'yes',
        has_temporary_space: 'yes',
        has_raw_sockets: 'no',
        has_local_ipv6: runner.lacksLocalIpv6?.() ? 'no' : 'yes',
        has_link_local_ipv6: 'no',
        hardware: expect.not.stringMatching(String(one!.hardware)),
      });
    });

    it('can be entered during its run, also in a partition and after a restart', async () => {
      const { skep, startSkep, startRun, recordOf } = machineBench(runner);
      const web = { count: 2, command: ['/usr/bin/python3', '-c', server], ready: { log: 'I serve' } };
      const gate = {
        command: `until [ -e $SKEP_DATA/go ]; do sleep 0.1; done; echo '{"metrics":{"go":1}}'; sleep 99`,
      };
      const timeline = [
        { at: '0s', fault: { kind: 'partition', nodes: 'web-1', for: '100s' } },
        { when: { metric: 'gate.go', atLeast: 1 }, fault: { kind: 'restart', nodes: 'web-1', disk: 'keep' } },
      ];
      const run = startRun({ name: 'web', cluster: { groups: { web, gate } }, timeline, for: '100s' });
      await vi.waitFor(
        async () => expect((await skep('nodes')).stdout).toMatch(/^web-1 .*cut off/m),
        PATIENCE,
      );
      expect((await skep('logs', 'web-1')).stdout).toContain('web-1 | I serve');
      // Other commands must not change a run.
      expect((await skep('kill', 'web-1')).stderr).toContain('cannot reach the run that is in progress');

      const forward = startSkep('port-forward', 'web-1', ':80');
      const [address] = /127\.0\.0\.1:\d+/.exec(await forward.line())!;
      const page = async () => (await fetch(`http://${address}/`)).text();
      expect(await page()).toBe('start 1'.padEnd(300_000));
      expect(await skep('exec', 'gate-1', 'touch $SKEP_DATA/go')).toMatchObject({ code: 0 });
      await vi.waitFor(async () => expect(await page()).toMatch(/^start 2/), PATIENCE);

      const shell = startSkep('exec', 'web-2', 'echo started; sleep 99');
      await shell.line();

      run.child.kill('SIGINT');
      await run.finished;
      expect((await shell.finished).stderr).toContain('The run has ended');
      expect(await forward.finished).toMatchObject({
        code: 0,
        stderr: expect.stringContaining('The run has ended.'),
      });
      const visits = /skep exec .*: touch on gate-1 at [^ ]+ m?s(,| and) echo on web-2 at [^ ]+ m?s /;
      expect(recordOf('web').expectations).toContainEqual(
        expect.objectContaining({ outcome: 'not-judged', detail: expect.stringMatching(visits) }),
      );
      expect((await skep('nodes')).stderr).toContain('No control API is running');
    });
  });
}
