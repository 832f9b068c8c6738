/** Groups with `build` on Docker. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { runGossipsub, runRedis } from '../cli/portable-examples.ts';
import { BASE_IMAGE, productImage } from './image.ts';

let folder: string;
const at = (name: string) => join(folder, name);
const onDocker = (args: string[]) => [...args, '--runner', 'docker', '--image', productImage()];
const run = (args: string[]) => runCli(onDocker(args), `${folder}-state`);
const runScenario = (...args: string[]) => run(['run', at('app.yaml'), '--out', at('results'), ...args]);
const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' });

beforeAll(() => void productImage(), 900_000);
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'skep-builds-'));
  onTestFinished(() => {
    for (const each of [folder, `${folder}-state`]) rmSync(each, { recursive: true, force: true });
    docker('image', 'prune', '--all', '--force', `--filter=label=skep.test=${folder}`);
  });
});

/** The program reports the number in its file `version`. The label makes each test's image new. */
function writeApp(version: number, ...steps: string[]) {
  const lines = [`FROM ${BASE_IMAGE}`, `LABEL skep.test=${folder}`, 'WORKDIR /app', 'COPY . .', ...steps];
  writeFileSync(at('Dockerfile'), [...lines, 'CMD ["sh", "app.sh"]'].join('\n'));
  writeFileSync(at('.dockerignore'), 'secret\n*.yaml\n');
  writeFileSync(at('secret'), '');
  const report = `echo '{"metrics": {"version": ${version}}}'`;
  writeFileSync(at('app.sh'), `[ ! -e secret ] || exit 1\nwhile ${report}; do sleep 1; done`);
  const expected = { metrics: [{ metric: 'app.version', atLeast: version, atMost: version }] };
  const scenario = { name: 'app', cluster: { groups: { app: { build: '.' } } }, for: '1s', expect: expected };
  writeFileSync(at('app.yaml'), JSON.stringify(scenario));
}

it('builds an image once, and again after a change, which also ends its study', async () => {
  writeApp(1);
  const dryRun = await runScenario('--dry-run');
  expect([dryRun.code, docker('images', '--quiet', `--filter=label=skep.test=${folder}`)]).toEqual([0, '']);

  const first = await runScenario('--json');
  expect(first.code, first.stderr).toBe(0);
  expect(first.stderr).toMatch(/Building the image of app for .*4\/5 +COPY \. \..*Built the image of app/s);
  const study = await runScenario('--repeats', '2');
  expect(study.code, study.stderr).toBe(0);
  expect(study.stderr).not.toContain('Building');
  const [saved] = globSync(at('results/app-study-docker/runs/*/run.json'));
  expect(JSON.parse(readFileSync(saved!, 'utf8')).builds).toEqual(JSON.parse(first.stdout).builds);

  writeApp(2);
  const resumed = await run(['run', at('results/app-study-docker'), '--repeats', '3']);
  expect(resumed).toMatchObject({ code: 2, stderr: expect.stringContaining('`build: .` has changed') });
  expect(resumed.stderr).not.toContain('Building');
  const second = await runScenario();
  expect(second.code, second.stdout + second.stderr).toBe(0);
}, 300_000);

it('shows the end of the log of a failed build, and starts no node', async () => {
  writeApp(1, 'RUN seq 100 && echo "no $((6 * 7))" && false');
  const { code, stderr } = await runScenario();
  expect(stderr).toMatch(/\| .*no 42.*could not build the image of app, so it has started no node/s);
  expect(stderr).not.toMatch(/\| 10$/m);
  expect([code, globSync(at('results/*'))]).toEqual([9, []]);
});

it('ends a build after Ctrl-C', async () => {
  writeApp(1, 'RUN sleep 612');
  const building = () => docker('ps', '--quiet', `--filter=label=skep.test=${folder}`);
  const { child, finished } = startCli(onDocker(['run', at('app.yaml')]), `${folder}-state`);
  await vi.waitUntil(building, { timeout: 60_000, interval: 200 });
  child.kill('SIGINT');
  expect(await finished).toMatchObject({ code: 130 });
  await expect.poll(building).toBe('');
}, 120_000);

it('builds for `skep up`, which notices a later change', async () => {
  writeApp(1);
  onTestFinished(async () => {
    await runCli(['down'], `${folder}-state`);
  });
  expect(await run(['up', at('app.yaml')])).toMatchObject({ code: 0 });
  const { stdout } = await runCli(['exec', 'app-1', 'cat', 'app.sh'], `${folder}-state`);
  expect(stdout).toContain('"version": 1');
  writeApp(2);
  expect((await run(['up', at('app.yaml')])).stderr).toContain('with another value of build');
}, 240_000);

it('says how to get a program that the image of the nodes lacks', async () => {
  const cluster = { groups: { app: { command: 'exec redis-server' } } };
  writeFileSync(at('app.yaml'), JSON.stringify({ name: 'app', cluster, for: '1s' }));
  const { stdout } = await runScenario();
  expect(stdout.replace(/\s+/g, ' ')).toMatch(/seems to lack redis-server.*name that folder in `build`/);
}, 120_000);

it("runs the README's Redis scenario", () => runRedis(run, { builds: true }), 600_000);
it('runs gossipsub with its topology', () => runGossipsub(run), 600_000);
