/** Groups with `build` on Docker. `npm run test:buildkit` runs the tests whose names begin with "either builder" on a current Docker too. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { readBuildSpec } from '@skep/infra/build-project';
import { runCli, startCli } from 'skep/testing';
import { beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Registry } from '../aws/machine/registry.ts';
import { expectImagesToRunUnchanged } from '../cli/image-table.ts';
import { BASE_IMAGE, productImage } from './image.ts';

let folder: string;
const at = (name: string) => join(folder, name);
const onDocker = (args: string[]) => [...args, '--runner', 'docker', '--image', productImage()];
const run = (args: string[]) => runCli(onDocker(args), `${folder}-state`);
const runScenario = (...args: string[]) => run(['run', at('app.yaml'), '--out', at('results'), ...args]);
const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' });
const hasBuildKit = spawnSync('docker', ['buildx', 'version']).status === 0;

beforeAll(() => void productImage(), 900_000);
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'skep-builds-'));
  onTestFinished(() => {
    for (const each of [folder, `${folder}-state`]) rmSync(each, { recursive: true, force: true });
    docker('image', 'prune', '--all', '--force', `--filter=label=skep.test=${folder}`);
  });
});

/** The program reports `version` plus the OFFSET of its base image. The label makes each test's image new. */
function writeApp(version: number, { base = BASE_IMAGE, steps = [] as string[] }) {
  const lines = [`FROM ${base}`, `LABEL skep.test=${folder}`, 'WORKDIR /app', 'COPY . .', ...steps];
  writeFileSync(at('Dockerfile'), [...lines, 'CMD ["sh", "app.sh"]'].join('\n'));
  writeFileSync(at('.dockerignore'), 'secret\n*.yaml\n');
  writeFileSync(at('secret'), '');
  const report = `echo '{"metrics": {"version": '$((OFFSET + ${version}))'}}'`;
  writeFileSync(at('app.sh'), `[ ! -e secret ] || exit 1\nwhile ${report}; do sleep 1; done`);
  const expected = { metrics: [{ metric: 'app.version', atLeast: version, atMost: version }] };
  const scenario = { name: 'app', cluster: { groups: { app: { build: '.' } } }, for: '1s', expect: expected };
  writeFileSync(at('app.yaml'), JSON.stringify(scenario));
}

it('either builder keeps its image until a file or the base image changes, which also ends its study', async () => {
  const base = `skep-test-team-base:${process.pid}`;
  const buildBase = (offset: number) =>
    execFileSync('docker', ['build', '--quiet', '--tag', base, '-'], {
      input: `FROM ${BASE_IMAGE}\nLABEL skep.test=${folder}\nENV OFFSET=${offset}`,
    });
  const images = () => docker('images', '--quiet', `--filter=label=skep.test=${folder}`);
  const resume = (repeats = '4') => run(['run', at('results/app-study-docker'), '--repeats', repeats]);
  buildBase(0);
  writeApp(1, { base });
  const before = images();
  expect([(await runScenario('--dry-run')).code, images()]).toEqual([0, before]);

  const { stderr } = await expectPass('--repeats', '2');
  expect(stderr).toMatch(/Building the image of app for .*\d\/\d +COPY \. \..*Built the image of app/s);
  const [saved] = globSync(at('results/app-study-docker/runs/*/run.json'));
  expect(JSON.parse(readFileSync(saved!, 'utf8')).builds).toEqual({
    '.': expect.stringMatching(/^[0-9a-f]{64}$/),
  });
  // A study refuses another image, so this passes only if the second build gives the same one.
  expect(await resume('3')).toMatchObject({ code: 0 });

  buildBase(10);
  expect(await resume()).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('The image of `build: .` has changed'),
  });
  writeApp(2, { base });
  const resumed = await resume();
  expect(resumed).toMatchObject({ code: 2, stderr: expect.stringContaining('`build: .` has changed') });
  expect(resumed.stderr).not.toContain('Building');
  expect(await runScenario()).toMatchObject({ code: 1, stdout: expect.stringContaining('12 on app-1') });
}, 300_000);

/** Writes a scenario whose group `app` has these fields, and whose metric `app.value` must end at `value`. */
function writeScenario(app: object, value: number, fields: object = {}) {
  const expected = { metrics: [{ metric: 'app.value', atLeast: value, atMost: value }] };
  const scenario = { name: 'app', cluster: { groups: { app } }, for: '1s', expect: expected, ...fields };
  writeFileSync(at('app.yaml'), JSON.stringify(scenario));
}

/** The program reports the result of `value`, which is a word of the shell. */
function writeDockerfile(value: string, steps: string[], base = BASE_IMAGE) {
  const command = `CMD while echo "{\\"metrics\\": {\\"value\\": ${value}}}"; do sleep 0.5; done`;
  writeFileSync(
    at('Dockerfile'),
    [`FROM ${base}`, `LABEL skep.test=${folder}`, ...steps, command].join('\n'),
  );
}

async function expectPass(...args: string[]) {
  const result = await runScenario(...args);
  expect(result.code, result.stdout + result.stderr).toBe(0);
  return result;
}

it('compares two values of an argument in one study', async () => {
  writeDockerfile('$VALUE', ['ARG VERSION', 'ENV VALUE=$VERSION']);
  const vary = { 'cluster.groups.app.build.args.VERSION': [1, 2] };
  writeScenario({ build: { args: { VERSION: 0 } } }, 0, { vary, expect: undefined, measure: ['app.value'] });
  const { variants } = JSON.parse((await expectPass('--json')).stdout).summary;
  expect(variants).toMatchObject(
    [1, 2].map((value) => ({ metrics: { 'app.value': { median: { value } } } })),
  );
}, 300_000);

/** Like make, the last step copies its source only if that is newer than the copy in its cache. */
const buildKitSteps = () => [
  'ARG TARGETARCH',
  `RUN test "$TARGETARCH" = ${process.arch === 'arm64' ? 'arm64' : 'amd64'}`,
  'COPY value /',
  `RUN --mount=type=cache,id=${folder},target=/cache cp --update --preserve /value /cache && cp /cache/value /built`,
];

it('either builder builds with the syntax of BuildKit, or names the missing tool', async () => {
  writeDockerfile('$(cat /built)', buildKitSteps());
  for (const value of [1, 2]) {
    writeFileSync(at('value'), String(value));
    writeScenario({ build: '.' }, value);
    const { code, stdout, stderr } = await runScenario();
    if (hasBuildKit) expect(code, stdout + stderr).toBe(0);
    else expect([code, stderr]).toEqual([9, expect.stringMatching(/BuildKit.* plugin docker-buildx/)]);
  }
}, 300_000);

/** Starts a registry that has the base image as `name`. Like ECR Public, it limits pulls: it refuses those of the first seconds. */
async function limitedMirror(name: string): Promise<string> {
  const registry = await Registry.start();
  onTestFinished(() => registry.stop());
  const pushed = `127.0.0.1:${registry.port}/library/${name}`;
  docker('tag', BASE_IMAGE, pushed);
  docker('push', pushed);
  let firstMs: number | undefined;
  const server = createServer((incoming, outgoing) => {
    firstMs ??= performance.now();
    const { method, url: path, headers } = incoming;
    if (performance.now() - firstMs < 3_000) outgoing.writeHead(429).end();
    else
      request({ host: '127.0.0.1', port: registry.port, method, path, headers }, (answer) =>
        answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
      ).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}/library`;
}

it('either builder builds with the buildspec of CodeBuild', async () => {
  // Only BuildKit can use a mirror. No engine has this base image, so it must come from there.
  const mirror = hasBuildKit ? await limitedMirror('only-in-the-mirror:1') : undefined;
  const steps = [...(hasBuildKit ? buildKitSteps() : []), 'ARG WORDS', 'ENV WORDS=$WORDS'];
  writeDockerfile('1', steps, mirror ? 'only-in-the-mirror:1' : BASE_IMAGE);
  writeFileSync(at('value'), '1');
  execFileSync('sh', ['-c', 'mv Dockerfile other && tar czf context.tgz other value'], { cwd: folder });
  const words = `two "words" $HOME`;
  const options = ['--file=other', `--build-arg=WORDS=${words}`, '-'];
  const variables = {
    SKEP_MIRROR: mirror ?? '',
    SKEP_REPOSITORY: 'skep-test-group',
    SKEP_IMAGE_TAG: `${process.pid}`,
  };
  const env = { ...process.env, ...variables, SKEP_BUILD_OPTIONS: btoa(options.join('\0')) };
  const { phases } = readBuildSpec('group-buildspec.yml') as { phases: { build: { commands: string[] } } };
  let log = '';
  // The tests in test/aws also download the pack, and push the image.
  for (const command of phases.build.commands.filter((each) => !each.startsWith('docker push')))
    log += (await promisify(execFile)('sh', ['-c', command], { cwd: folder, env })).stdout;
  expect(log.includes('A registry has limited the build')).toBe(hasBuildKit);
  expect(docker('run', '--rm', `skep-test-group:${process.pid}`, 'printenv', 'WORDS')).toBe(`${words}\n`);
}, 300_000);

it('updates to another image with another user, and keeps the data', async () => {
  const steps = ['ARG ID', 'USER $ID'];
  writeDockerfile('$(id -u >>$SKEP_DATA/users; sort -u $SKEP_DATA/users | wc -l)', steps);
  const check = 'test $(id -u) = 1002 && grep -q 1001 $SKEP_DATA/users';
  const timeline = [
    { at: '1s', update: { to: 'new' } },
    { at: '2s', join: { group: 'app' } },
    { at: 'end', script: { nodes: ['app-1', 'app-2'], command: check } },
    {
      at: 'end',
      script: { nodes: 'app-3', command: 'test $(id -u) = 1002 && ! grep 1001 $SKEP_DATA/users' },
    },
  ];
  const expected = { metrics: [{ metric: 'app.value.max', atLeast: 2 }] };
  const update = { groups: { app: { build: { args: { ID: 1002 } } } } };
  writeScenario({ count: 2, build: { args: { ID: 1001 } }, minReady: '1s' }, 2, {
    update,
    timeline,
    recovery: '2s',
    expect: expected,
  });
  await expectPass();
}, 300_000);

it('either builder makes images that run unchanged', () => expectImagesToRunUnchanged(run), 600_000);

it('either builder shows the end of the log of a failed build, and starts no node', async () => {
  writeApp(1, { steps: ['RUN seq 100 && echo "no $((6 * 7))" && false'] });
  const { code, stderr } = await runScenario('--junit', at('junit.xml'), '--markdown', at('summary.md'));
  for (const file of ['junit.xml', 'summary.md'])
    expect(readFileSync(at(file), 'utf8')).toMatch(/could not build.*no 42/s);
  expect(stderr).toMatch(/\| .*no 42.*could not build the image of app, so it has started no node/s);
  expect(stderr).not.toMatch(/\| 10$/m);
  expect([code, globSync(at('results/*'))]).toEqual([9, []]);
});

it('either builder ends a build after Ctrl-C', async () => {
  writeApp(1, { steps: ['RUN sleep 612'] });
  const building = () => spawnSync('pgrep', ['--full', '^sleep 612$'], { encoding: 'utf8' }).stdout;
  const { child, finished } = startCli(onDocker(['run', at('app.yaml')]), `${folder}-state`);
  await vi.waitUntil(building, { timeout: 60_000, interval: 200 });
  child.kill('SIGINT');
  expect(await finished).toMatchObject({ code: 130 });
  await expect.poll(building).toBe('');
}, 120_000);
