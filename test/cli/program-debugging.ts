/** What the owner of a program does after a failed run: one suite for all runners, and for commands and images. */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunSample } from '@skep/contract';
import { runCli, startCli } from 'skep/testing';
import { beforeAll, describe, expect, it, vi } from 'vitest';

export interface DebuggingRunner {
  /** An image with a shell and Node. Without it, the groups run plain commands. */
  readonly image?: () => string | Promise<string>;
  /** Returns the options of the runner, and perhaps a function that cleans up. */
  prepare(): Promise<{ flags: string[]; remove?(): unknown }>;
}

const BYTES = 5_000_000;
const server = `require('http').createServer((_, out) => out.end(Buffer.alloc(${BYTES}))).listen(80);
console.log('I serve'); setInterval(() => console.log('tick', Date.now()), 200);`;
/**
 * The client loads its code before the timeline begins. If it did that later, it could wait for a core on a busy computer, and
 * the run would be inconclusive.
 */
const client = `const { get } = require('http'), { buffer } = require('stream/consumers');
setTimeout(() => get('http://web-1/', async (answer) => {
  console.log('got', (await buffer(answer)).length); console.log('{"metrics": {"errors": 3}}'); }), 3000);
console.log('I wait'); setInterval(() => {}, 1000);`;

export function describeDebugging(title: string, runner: DebuggingRunner): void {
  describe(`a kept cluster: ${title}`, { timeout: 120_000 }, () => {
    let folder: string;
    let said: string;
    const state = () => join(folder, 'state');
    const skep = (...args: string[]) => runCli(args, state());
    const read = (name: string) => readFileSync(globSync(`${folder}/out/*/${name}`)[0]!, 'utf8');

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'skep-debug-'));
      const image = await runner.image?.();
      const groups = {
        web: { image, command: ['node', '-e', server], ready: { log: 'I serve' }, env: { WORD: "it's" } },
        app: {
          image,
          after: ['web'],
          command: 'exec node -e "$CODE"',
          ready: { log: 'I wait' },
          env: { CODE: client },
        },
      };
      const scenario = {
        name: 'debug',
        cluster: { reportInterval: '500ms', groups },
        sampleInterval: '500ms',
        timeline: [
          {
            when: { metric: 'app.errors', atLeast: 1 },
            after: '2s',
            fault: { kind: 'pause', nodes: 'app', for: '200ms' },
          },
        ],
        recovery: '2s',
        measure: ['web.sentBytes', 'app.receivedBytes'],
        expect: { metrics: [{ metric: 'app.errors', atMost: 0, holds: 'atEnd' }] },
      };
      writeFileSync(join(folder, 'debug.yaml'), JSON.stringify(scenario));
      const { flags, remove } = await runner.prepare();
      const run = await skep(
        'run',
        join(folder, 'debug.yaml'),
        '--keep',
        '--out',
        join(folder, 'out'),
        ...flags,
      );
      said = run.stdout + run.stderr;
      return async () => {
        const down = await skep(...(/skep (down -c \S+)/.exec(said)?.[1] ?? 'down').split(' '));
        await remove?.();
        rmSync(folder, { recursive: true });
        expect(down.stdout).toContain('Deleted cluster');
      };
    }, 900_000);

    it('names the merged log, which has the lines, the fault and the failure in order', () => {
      expect(said).toMatch(/^failed$.*log +\S+merged\.log.*skep exec -c run-\w+ app-1/ms);
      expect(read('merged.log')).toMatch(
        /web-1 +\| I serve$.*app-1 +\| got 5000000$.*skep +\| fault kind=pause.*FAILED \| app.errors: /ms,
      );
      expect(read('logs/web-1.log').match(/I serve/g)).toHaveLength(1);
    });

    it('counts a known transfer within 5 %, and records who sent it', () => {
      const { metrics } = JSON.parse(read('run.json'));
      for (const name of ['web.sentBytes', 'app.receivedBytes']) {
        expect(metrics[name]).toBeGreaterThanOrEqual(BYTES);
        expect(metrics[name]).toBeLessThan(1.05 * BYTES);
      }
      const samples: RunSample[] = read('samples.ndjson')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
      const senders = samples.flatMap(({ slot, from = {} }) => (slot === 'app-1' ? Object.keys(from) : []));
      expect(new Set(senders)).toEqual(new Set(['web-1']));
    });

    it('runs a command with the variables, the files and the network of the program', async () => {
      const script = `echo "$SKEP_SLOT $WORD $(uname -n)"; cat >"$SKEP_DATA/note"; exit 7`;
      const piped = startCli(['exec', 'web-1', script], state(), {}, ['sh', '-c', 'echo hello | "$@"', '-']);
      expect(await piped.finished).toMatchObject({ code: 7, stdout: "web-1 it's web-1\n" });
      const shell = startCli(['exec', 'web-1'], state(), {}, [
        'sh',
        '-c',
        `echo 'cat "$SKEP_DATA/note"' | "$@"`,
        '-',
      ]);
      expect(await shell.finished).toMatchObject({ code: 0, stdout: 'hello\n' });
      const fetching =
        "fetch('http://127.0.0.1/').then(({ status }) => { console.log(status); process.exit(); })";
      expect((await skep('exec', 'web-1', 'node', '-e', fetching)).stdout).toBe('200\n');
    });

    it('follows the logs, without gaps or repeats', async () => {
      expect((await skep('logs', 'app')).stdout).toMatch(/^app-1 \| got 5000000$/m);
      const following = startCli(['logs', '-f', '--tail', '1K'], state());
      const [sinceMs, ticks] = [Date.now(), [] as string[]];
      while (!(Number(ticks.at(-1)) > sinceMs + 3_000))
        ticks.push(...((await following.line()).match(/(?<=^web-1 \| tick )\d+/) ?? []));
      following.child.kill('SIGINT');
      await following.finished;
      const all = (await skep('logs', 'web-1', '--tail', '1M')).stdout.match(/(?<=tick )\d+/g)!;
      expect(all.slice(all.indexOf(ticks[0]!)).slice(0, ticks.length)).toEqual(ticks);
    });

    it('shows the active faults and the metrics', async () => {
      await skep('fault', '{kind: partition, nodes: web-1, for: 5m}');
      await vi.waitFor(async () => expect((await skep('nodes')).stdout).toMatch(/^web-1 .* cut off \(/m), {
        timeout: 30_000,
        interval: 500,
      });
      expect((await skep('status')).stdout).toMatch(/metrics app-1: errors 3.*fault +web-1 cut off/s);
    });
  });
}
