/** Builds the Skep image and checks its contents, user and entry points. */
import { execFileSync, spawnSync } from 'node:child_process';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { builtFiles } from '../architecture/built-files.ts';
import { startBrowser, Tab } from '../dashboard/browser.ts';
import { BASE_IMAGE, productImage } from './image.ts';

/** Catches only accidents. Python takes 39 MB, the npm packages 38 MB, and the tools for kernel shaping 10 MB. */
const MAX_BYTES_ABOVE_BASE = 140_000_000;
const BUILD_MS = 900_000;

describe('the image (needs a Docker engine)', () => {
  let image: string;
  beforeAll(() => {
    image = productImage();
  }, BUILD_MS);

  const inspect = (name: string) =>
    JSON.parse(execFileSync('docker', ['image', 'inspect', name], { encoding: 'utf8' }))[0];
  const run = (...command: string[]) =>
    spawnSync(
      'docker',
      ['run', '--rm', '--read-only', '--cap-drop', 'ALL', '--network', 'none', ...command],
      {
        encoding: 'utf8',
      },
    );
  const shell = (script: string) => run('--entrypoint', 'sh', image, '-c', script).stdout.trim();

  it('adds little size to its base and has the expected metadata', () => {
    const { Size, Config } = inspect(image);
    expect(Size - inspect(BASE_IMAGE).Size).toBeLessThan(MAX_BYTES_ABOVE_BASE);
    expect(Config).toMatchObject({
      User: '10001:10001',
      Entrypoint: ['tini', '--'],
      Cmd: ['agent'],
      Healthcheck: { Test: ['CMD', 'health-check'] },
      Labels: { 'org.opencontainers.image.version': 'test', 'org.opencontainers.image.revision': 'test' },
    });
    expect(Config.Volumes).toBeFalsy();
  });

  it('contains the runtime packages but no tests or development tools', () => {
    const files = shell('ls /skep | grep -v [.]mjs$').split(/\s+/);
    expect(files).toEqual([...builtFiles, 'compiled', 'node_modules'].sort());
    const packages = shell('ls /skep/node_modules').split(/\s+/);
    expect(packages).toEqual(expect.arrayContaining(['@aws-sdk', 'dockerode']));
    for (const name of ['node', 'vitest', 'typescript', '@biomejs', 'commander', 'cpu-features', 'esbuild'])
      expect(packages).not.toContain(name);
    expect(
      shell('find /skep -name "*.test.ts" -o -name "*compliance*" -o -name .npmrc -o -name vitest'),
    ).toBe('');
    expect(shell('find / -xdev -name .npmrc 2>/dev/null')).toBe('');
  });

  it('lets its user write to /data but not to /skep', () => {
    expect(shell('find /skep -uid 10001 -o -perm /022 ! -type l')).toBe('');
    expect(shell('stat -c %u /data')).toBe('10001');
  });

  it('has a compile cache for every program', () => {
    for (const program of ['agent', 'health-check', 'control-api']) {
      const log = shell(`NODE_DEBUG_NATIVE=COMPILE_CACHE SKEP_CONFIG=/none ${program} 2>&1`);
      expect(log, program).toContain('was accepted');
      expect(log, program).not.toMatch(/was (rejected|not initialized)/);
    }
  });

  it('serves the dashboard with its experiments, and the API reference', { timeout: BUILD_MS }, async () => {
    const settings = ['SKEP_STATE_DIRECTORY=/data', 'SKEP_LISTEN=0.0.0.0:7700'];
    const options = [
      '--tmpfs=/data:uid=10001',
      '--publish=127.0.0.1::7700',
      ...settings.map((each) => `--env=${each}`),
    ];
    const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();
    const container = docker('run', '--detach', '--read-only', ...options, image, 'control-api');
    onTestFinished(() => void docker('rm', '--force', container));
    const url = `http://${docker('port', container, '7700')}`;
    await expect.poll(async () => (await fetch(url)).status, { timeout: 60_000 }).toBe(200);
    const token = docker('exec', container, 'cat', '/data/admin-token');
    const browser = await startBrowser();
    onTestFinished(() => browser.close());

    const dashboard = await Tab.open(browser, `${url}/#token=${token}`);
    await dashboard.click('Experiments');
    await dashboard.sees('nav.list', 'leader-dies');
    const reference = await Tab.open(browser, `${url}/docs`);
    await reference.sees('.opblock-summary-path', '/v1/clusters');
    expect([...dashboard.problems, ...reference.problems]).toEqual([]);
  });

  it('runs the agent or the control API, and reports missing settings', () => {
    const agent = run(image);
    expect([agent.status, agent.stdout]).toEqual([1, expect.stringContaining('SKEP_CONFIG must name')]);
    const controlApi = run(image, 'control-api');
    expect([controlApi.status, controlApi.stderr]).toEqual([
      1,
      expect.stringContaining('SKEP_STATE_DIRECTORY must be set'),
    ]);
  });
});
