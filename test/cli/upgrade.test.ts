/** A user of the real previous release pulls this version, on the process runner. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isAlive } from '@skep/host/process-identity';
import { version } from '@skep/host/version';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { currentBuild, root } from '../../tools/current-build.ts';
import {
  checkoutOf,
  PREVIOUS,
  PREVIOUS_VERSION,
  runRelease,
  startRelease,
} from '../compatibility/releases.ts';
import {
  expectProgramsToOutlastUpgrades,
  expectSuccess,
  startOldEtcd,
} from '../compatibility/upgrade-journey.ts';
import { patiently } from './kept-data.ts';

vi.setConfig({ testTimeout: 400_000 });

function newState() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-upgrade-'));
  const state = join(folder, 'state');
  const skep = (...args: string[]) => runCli(args, state);
  const skepOld = (...args: string[]) => runRelease(PREVIOUS, args, state);
  onTestFinished(async () => {
    await skep('ui', '--stop');
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  const record = (name: string) => JSON.parse(readFileSync(join(state, `${name}.json`), 'utf8'));
  const status = async () => JSON.parse(expectSuccess({ ...(await skep('status', '--json')), stderr: '' }));
  const spec = join(folder, 'lab.yaml');
  const writeSpec = (db: object = {}, more: object = {}) => {
    const command = 'echo $$ >>$SKEP_DATA/starts; echo ready; exec sleep 1d';
    const groups = { db: { command, ready: { log: 'ready' }, minReady: '1s', ...db } };
    writeFileSync(spec, JSON.stringify({ name: 'lab', groups, ...more }));
    return spec;
  };
  /** The process ids of all starts of db-1, if the last one still runs. */
  const starts = async () =>
    expectSuccess(await skep('exec', 'db-1', 'cd $SKEP_DATA; kill -0 $(tail -n 1 starts) && cat starts'));
  const runner = {
    skep,
    skepOld,
    deploy: (...args: string[]) => skep('up', ...args),
    deployOld: (file: string) => skepOld('up', file),
  };
  return { ...runner, runner, folder, state, record, status, writeSpec, starts };
}

/** Puts a copy of this build where npm would install it, with another version. Returns its folder. */
async function install(project: string, asVersion: string): Promise<string> {
  const folder = join(project, 'node_modules/skep/dist/package');
  rmSync(join(project, 'node_modules'), { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  cpSync(await currentBuild(), folder, { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(project, 'node_modules/skep/node_modules'));
  for (const name of readdirSync(folder).filter((each) => /\.[cm]js$/.test(each))) {
    const code = readFileSync(join(folder, name), 'utf8');
    writeFileSync(
      join(folder, name),
      code.replace(new RegExp(`version: ?"${version}"`), `version:"${asVersion}"`),
    );
  }
  return folder;
}

const runInstalled = (folder: string, state: string, ...args: string[]) =>
  startCli(args, state, {}, [], { script: join(folder, 'skep.mjs') }).finished;

it('etcd keeps its processes and its keys through an upgrade, the way back and another upgrade', async () => {
  const { runner, skep } = newState();
  await expectProgramsToOutlastUpgrades({
    ...runner,
    upgrade: () => skep('upgrade'),
    goBack: () => skep('upgrade', '--back'),
    killMachine: ({ machine }) => process.kill(Number(machine), 'SIGKILL'),
  });
});

it.each(['stops', 'starts'])(
  'a program outlasts a command that is killed while a control API %s',
  async (moment) => {
    const { skep, skepOld, state, record, status, writeSpec, starts } = newState();
    expectSuccess(await skepOld('up', writeSpec()));
    const before = await starts();
    const old = record('control-api');
    const { child, finished } = startCli(['upgrade'], state);
    // The file is empty for a moment, so this does not parse it.
    const hasNewOwner = () =>
      !readFileSync(join(state, 'control-api/owner.json'), 'utf8').includes(`:${old.pid},`);
    await vi.waitUntil(moment === 'stops' ? () => !isAlive(old) : hasNewOwner, {
      timeout: 60_000,
      interval: 2,
    });
    child.kill('SIGKILL');
    await finished;
    // Without another command, one of the two must answer again.
    const answers = () => fetch(`${old.url}/healthz`).then(({ ok }) => ok);
    await expect.poll(answers, { timeout: 50_000 }).toBe(true);
    expectSuccess(await skep('upgrade'));
    expect(await status()).toMatchObject({ version, api: old.url });
    expect(await starts()).toBe(before);
  },
);

it('a rolling update goes on through an upgrade, and each release then changes the members of etcd', async () => {
  const { runner, skep, skepOld, state } = newState();
  const { spec, writeSpec, inspect, clusterBy } = await startOldEtcd(runner);
  const before = await inspect(skepOld);
  const second = { env: { RELEASE: 'second' }, minReady: '6s' };
  writeSpec(second);
  const updating = startRelease(PREVIOUS, ['up', spec], state);
  await expect.poll(async () => (await clusterBy(skepOld))?.update?.starting, patiently).toHaveLength(1);
  expectSuccess(await skep('upgrade'));
  expect((await clusterBy(skep))?.update).toMatchObject({ state: 'running' });
  await updating.finished;
  expectSuccess(await skep('up', spec));
  const updated = await inspect(skep);
  expect(updated).toEqual(before.map((starts) => expect.stringMatching(`^${starts} 2 \\d+$`)));

  const voters = async () => (await skep('exec', 'db-1', 'etcdctl member list | grep -c false$')).stdout;
  // The new member has an agent of this version, and the others have one of the previous release.
  writeSpec({ ...second, count: 4 });
  expectSuccess(await skep('up', spec));
  expect(await voters()).toBe('4\n');
  expectSuccess(await skep('upgrade', '--back'));
  writeSpec(second);
  expectSuccess(await skepOld('up', spec, '--yes'));
  expect([await voters(), await inspect(skepOld)]).toEqual(['3\n', updated]);
});

it('`skep run --keep` works with the previous release, unless it would have to hide secrets there', async () => {
  const { skep, skepOld, folder, writeSpec } = newState();
  const scenario = join(folder, 'kept.yaml');
  function runWith(fields: object) {
    const app = { command: 'exec sleep 1d', ...fields };
    writeFileSync(scenario, JSON.stringify({ name: 'kept', for: '1s', cluster: { groups: { app } } }));
    return skep('run', scenario, '--keep', '--runner', 'process', '--out', join(folder, 'runs'));
  }
  expectSuccess(await skepOld('up', writeSpec()));
  expectSuccess(await runWith({}));
  writeFileSync(join(folder, 'key'), 'from-the-file');
  const { code, stdout, stderr } = await runWith({ secrets: { key: 'key' } });
  expect([code === 0, stdout + stderr]).toEqual([false, expect.stringContaining('run `skep upgrade`')]);
  expectSuccess(await skep('down', '-c', /run-\w+/.exec(stderr)![0]));
});

it('`skep up` upgrades first, and Skep’s own nodes follow in turn', async () => {
  const { skep, skepOld, status, writeSpec, starts, record } = newState();
  const spec = writeSpec({}, { bootstrap: 3, peers: 1 });
  expectSuccess(await skepOld('up', spec));
  const before = await starts();
  const { url } = record('control-api');
  expect(expectSuccess(await skep('up', spec, '--dry-run'))).toMatch(
    new RegExp(`control API +from ${PREVIOUS_VERSION}.*\n +to +${version}`),
  );
  expect((await status()).version).toBe(PREVIOUS_VERSION);
  expect(expectSuccess(await skep('up', spec))).toMatch(
    /replace +bootstrap-1, bootstrap-2, bootstrap-3, peer-1 /,
  );
  expect(await status()).toMatchObject({ version, api: url, clusters: [{ olderAgents: ['db-1'] }] });

  expectSuccess(await skep('upgrade', '--back', checkoutOf(PREVIOUS)));
  expect(expectSuccess(await skep('upgrade', '--back'))).toContain('already has the earlier version');
  expectSuccess(await skepOld('nodes', 'redeploy', 'bootstrap-1'));
  expect(JSON.parse((await skep('upgrade', '--json')).stdout)).toMatchObject({ replaced: ['bootstrap-1'] });
  expect(await starts()).toBe(before);
});

it('an installed package survives npm, returns if its successor fails, and never downgrades by itself', async () => {
  const { skep, folder, state, status, writeSpec, starts, record } = newState();
  const spec = writeSpec();
  const installed = await install(folder, '9.0.0');
  const skepInstalled = (...args: string[]) => runInstalled(installed, state, ...args);
  expectSuccess(await skepInstalled('up', spec));
  const before = await starts();

  await install(folder, '10.0.0');
  writeFileSync(join(installed, 'control-api.mjs'), 'throw new Error("broken");');
  rmSync(join(installed, 'start.sh'));
  const failed = await skepInstalled('upgrade');
  expect(failed).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/upgrade has failed.*runs Skep 9\.0\.0 again/),
  });

  // This checkout is now the older command.
  expect(await skep('upgrade')).toMatchObject({ code: 5, stderr: expect.stringContaining('--downgrade') });
  for (const name of ['supervisor', 'control-api']) process.kill(record(name).pid, 'SIGKILL');
  await expect.poll(() => isAlive(record('control-api'))).toBe(false);
  expectSuccess(await skep('up', spec));
  expect((await status()).version).toBe('9.0.0');
  expectSuccess(await skep('upgrade', '--downgrade'));
  expect((await status()).version).toBe(version);
  expect(await starts()).toBe(before);

  // The agent of 9.0.0 needs its scripts for this start.
  for (const verb of ['stop', 'start']) expectSuccess(await skep('nodes', verb, 'db-1'));
  expect((await starts()).trim().split('\n')).toHaveLength(2);
});

it('asks before it ends a study, and upgrades the seedbox too', async () => {
  const { skep, skepOld, folder, state, status, writeSpec, record } = newState();
  expectSuccess(await skepOld('up', writeSpec()));
  expectSuccess(
    await skepOld('ui', '--no-open', '--no-dht', '--no-lsd', '--host', '127.0.0.1', '--folder', folder),
  );
  const { url } = record('control-api');
  const headers = { authorization: `Bearer ${readFileSync(join(state, 'admin-token'), 'utf8')}` };
  const scenario = { name: 'long', cluster: { groups: { app: { command: 'sleep 1d' } } }, for: '10m' };
  const created = await fetch(`${url}/v1/studies`, {
    method: 'POST',
    headers,
    body: JSON.stringify({ id: 'long', scenario: JSON.stringify(scenario) }),
  });
  expect(created.ok, await created.text()).toBe(true);

  const refused = await skep('upgrade');
  expect(refused).toMatchObject({ code: 2, stdout: expect.stringMatching(/unfinished studies end.*: long/) });
  expect((await status()).version).toBe(PREVIOUS_VERSION);
  const seedbox = record('ui/control-api').url;
  expect(expectSuccess(await skep('upgrade', '--yes'))).toContain('The seedbox now runs Skep');
  expect(record('ui/control-api')).toMatchObject({ version, url: seedbox });
  const study = await (await fetch(`${url}/v1/studies/long?wait=1m`, { headers })).json();
  expect(study).toMatchObject({ state: 'finished', verdict: 'inconclusive' });
  expect(expectSuccess(await skep('upgrade'))).toContain('already has this version');
});
