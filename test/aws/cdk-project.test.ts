/** Performs docs/how-to/use-the-cdk.md on an emulated account, with Node 22 and the packed tarball. The steps depend on their order. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createNodeHost } from '@skep/host/node';
import { runCli, startCli } from 'skep/testing';
import { afterAll, describe, expect, it } from 'vitest';
import * as z from 'zod';
import type { EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { pathOf } from '../../tools/aws-local/account/emulator.ts';
import { untilPrinted } from '../cli/lasting-runs.ts';
import { DeployedCluster } from './deployed-cluster.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

const STACK_FILE = 'lib/store-stack.ts';
const root = join(import.meta.dirname, '../..');
const scratch = mkdtempSync(join(tmpdir(), 'skep-cdk-project-'));
const project = join(scratch, 'store');
const guide = readFileSync(join(root, 'docs/how-to/use-the-cdk.md'), 'utf8');
const blocks = (language: string) =>
  guide
    .split(`\`\`\`${language}\n`)
    .slice(1)
    .map((rest) => rest.split('```')[0]!);
const host = createNodeHost();
let user: EmulatedUser;
let cluster: DeployedCluster;

/** Runs a shell command in the project. Resolves with all its output, or rejects with it. */
async function shell(command: string, more: NodeJS.ProcessEnv = {}): Promise<string> {
  const { NODE_PATH, NODE_COMPILE_CACHE, npm_config_local_prefix, ...inherited } = process.env;
  const env = { ...inherited, CDK_DISABLE_CLI_TELEMETRY: 'true', REPOSITORY: root, ...more };
  const { stdout, stderr } = await promisify(execFile)('bash', ['-ec', command], { cwd: project, env }).catch(
    (error) => {
      throw new Error(`${error.message}${error.stdout}`);
    },
  );
  return stdout + stderr;
}

const cdk = (args: string) =>
  shell(`npx cdk ${args} --no-notices ${user.context.join(' ')}`, user.environment);
const deploy = () => cdk('deploy --require-approval never');
const read = (file: string) => readFileSync(join(project, file), 'utf8');
const write = (file: string, text: string) => writeFileSync(join(project, file), text);

function edit(file: string, from: string, to: string): void {
  expect(read(file)).toContain(from);
  write(file, read(file).replace(from, to));
}

/** Checks that a script succeeds on all three nodes. */
async function expectOnEachNode(source: string): Promise<void> {
  const request = { cluster: 'store', script: { source } };
  const answer = await cluster.invoke(cluster.outputs.RunTestsFunction!, request, z.unknown());
  expect(answer, JSON.stringify(answer)).toMatchObject({
    ok: true,
    results: Array(3).fill({ outcome: 'passed' }),
  });
}

useAccount(async (opened) => {
  user = opened;
  mkdirSync(project);
  // `cdk init` pins its own command, but takes the newest library. That may be too new for the command.
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  // npm's scripts and npx prefer the project's own Node.
  await shell(`
    npm run --prefix "$REPOSITORY" pack -- --to ${scratch} @skep/infra
    "$REPOSITORY/node_modules/.bin/cdk" init app --language typescript --generate-only --no-notices
    npm install --prefer-offline --no-audit ../skep-infra-*.tgz node@22 aws-cdk-lib@${dependencies['aws-cdk-lib']}
    mkdir etcd`);
  // Without a network, the image gets its packages from this computer.
  write('etcd/Dockerfile', blocks('dockerfile')[0]!.replace(/^FROM .*\nRUN .*/, `FROM ${etcdImage()}`));
  write('store.yaml', blocks('yaml')[0]!);
  write('update.yaml', blocks('yaml')[1]!);
  write(STACK_FILE, blocks('ts')[0]!);
});
afterAll(async () => {
  await host.close();
  rmSync(scratch, { recursive: true, force: true });
});

describe('a project from cdk init', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('builds, and passes its Jest test and cfn-lint', async () => {
    expect(await shell('npx node --version')).toMatch(/^v22\./);
    const { dependencies } = JSON.parse(read('node_modules/@skep/infra/package.json'));
    expect(Object.keys(dependencies)).toEqual(['@aws-cdk/toolkit-lib', 'yaml', 'zod']);
    write(
      'test/store.test.ts',
      `import type { GroupSpec } from '@skep/infra';
      import { App } from 'aws-cdk-lib';
      import { Template } from 'aws-cdk-lib/assertions';
      import { StoreStack } from '../lib/store-stack';
      // @ts-expect-error The types of a group must resolve.
      export const wrong: GroupSpec = { disk: 10 };
      test('declares a cluster', () => {
        Template.fromStack(new StoreStack(new App({ outdir: '../out' }), 'Store')).resourceCountIs('Custom::SkepCluster', 1);
      });`,
    );
    await shell('npm run build; npm test');
    await shell(
      `${pathOf('cfn-lint')} --regions eu-central-1 --non-zero-exit-code error --template ../out/Store.template.json`,
    );
  });

  it('deploys three nodes that run a script', async () => {
    edit(STACK_FILE, 'import', "import { MachineImage } from 'aws-cdk-lib/aws-ec2';\nimport");
    edit(STACK_FILE, "'Nodes', {", `'Nodes', { ${blocks('ts').at(-1)}`);
    await deploy();
    cluster = await DeployedCluster.of(user, host, 'StoreStack');
    await expectOnEachNode('etcdctl put colour blue');
    const zones = user.account.front.volumes.all().map(({ request }) => request.AvailabilityZone);
    expect(new Set(zones).size).toBe(3);
  });

  it('refuses another id for the construct, which would replace the cluster', async () => {
    const before = user.machines();
    edit(STACK_FILE, "'Nodes', {", "'Database', {");
    await expect(deploy()).rejects.toThrow('would replace the construct Nodes');
    edit(STACK_FILE, "'Database', {", "'Nodes', {");
    expect(user.machines()).toEqual(before);
  });

  it('brings a new image and an env with a token to each machine, and loses no write', async () => {
    const before = [user.machines(), user.controlInstance()];
    const flags = [
      '--cluster',
      'store',
      '--stack',
      'StoreStack',
      '--await-update',
      '--yes',
      '--out',
      scratch,
    ];
    const run = startCli(['run', join(project, 'update.yaml'), ...flags], user.state, user.environment);
    await untilPrinted(run, 'update-awaited');
    edit('etcd/Dockerfile', '10000', '20000');
    edit(STACK_FILE, 'new Cluster', 'cluster.groups!.db!.env = { REGION: this.region };\nnew Cluster');
    expect(await cdk('diff')).toMatch(/Custom::SkepCluster.*\.db:.*\.image:/s);
    await deploy();
    const { code, stdout, stderr } = await run.finished;
    expect(code, stderr + stdout).toBe(0);
    expect(stderr.match(/node-updated/g)).toHaveLength(3);
    await expectOnEachNode(
      `etcdctl get colour | grep -x blue && test "$ETCD_SNAPSHOT_COUNT $REGION" = "20000 ${user.account.region}"`,
    );
    expect([user.machines(), user.controlInstance()]).toEqual(before);
  });

  it('leaves only the disks and the results after cdk destroy, and the guide’s command deletes the disks', async () => {
    await cdk('destroy --force');
    expect([user.machines(), user.account.front.volumes.all().length]).toEqual([[], 3]);
    const args = /^npx skep (disks delete .*)/m.exec(guide)![1]!.split(' ');
    expect(await runCli(args, user.state, user.environment)).toMatchObject({ code: 0 });
    expect(user.account.front.volumes.all()).toEqual([]);
    // The bucket has the results of the run, so it stays.
    await expect.poll(() => cluster.resources()).toEqual([expect.stringMatching(/^arn:aws:s3:::/)]);
  });
});
