/**
 * Packs the four packages, installs the tarballs into an empty project, and uses them with plain Node.
 * The last test installs the repository from its git URL. Third-party dependencies come from npm's cache, or from the registry if they are not cached.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { version } from '@skep/host/version';
import { ImageBuilder } from '@skep/infra';
import { LogGroup } from 'aws-cdk-lib/aws-logs';
import { App, Stack } from 'aws-cdk-lib/core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const root = join(import.meta.dirname, '../..');
const scratch = mkdtempSync(join(tmpdir(), 'skep-package-'));
const tarballs = join(scratch, 'tarballs');
const project = join(scratch, 'project');
/** A second project, which installs only the command. */
const commandOnly = join(scratch, 'command-only');
const read = (...path: string[]) => readFileSync(join(...path), 'utf8');

const projectFiles = {
  'package.json': JSON.stringify({ type: 'module' }),
  'tsconfig.json': JSON.stringify({
    compilerOptions: { module: 'nodenext', types: ['node'], strict: true, noEmit: true },
    include: ['*.ts'],
  }),
  'data.bin': 'bees'.repeat(25_000),
  'example.ts': /```ts\n(.+?)```/s.exec(read(root, 'p2p-core/README.md'))![1]!,
  'world.test.ts': `
    import assert from 'node:assert/strict';
    import { test } from 'node:test';
    import { LEADER_NODE, simulate } from '@skep/sim';
    test('replaces a crashed leader', async () => {
      const world = await simulate({ seed: 1, cluster: { bootstrap: 3, peers: 2 } });
      const leader = world.leader!;
      world.inject({ kind: 'crash', nodes: [LEADER_NODE] });
      await world.until(() => world.generationOf(leader) === 2);
      assert.deepEqual(world.violations, []);
    });
    // @ts-expect-error The type of "peers" comes from @skep/contract, which is inside the package.
    export const invalid = () => simulate({ seed: 1, cluster: { peers: 'two' } });`,
  'app.ts': `
    import { Cluster } from '@skep/infra';
    import { App, Stack } from 'aws-cdk-lib';
    import * as ec2 from 'aws-cdk-lib/aws-ec2';
    const app = new App({ outdir: '../assembly' });
    const stack = new Stack(app, 'Bees');
    const cluster = new Cluster(stack, 'Cluster', {
      network: {
        vpc: new ec2.Vpc(stack, 'Vpc'),
        nodeSubnets: { subnetType: ec2.SubnetType.PRIVATE_WITH_EGRESS },
        peerSubnets: { subnetType: ec2.SubnetType.PUBLIC },
        controlSubnets: { subnetType: ec2.SubnetType.PUBLIC },
      },
      nodeInstanceType: new ec2.InstanceType('m7i.large'),
    });
    app.synth();
    console.log(cluster.imageBuilder?.sourceHash);`,
};

/** Acts as the registry for @skep packages, and as an AWS account without stacks and disks that denies all else. */
const requests: string[] = [];
const server = createServer(async (request, response) => {
  const body = await text(request);
  requests.push(`${request.url} ${body}`);
  if (body.includes('Action=GetCallerIdentity')) {
    response.end(`<GetCallerIdentityResponse><GetCallerIdentityResult>
      <Account>123456789012</Account><Arn>arn:aws:iam::123456789012:user/ada</Arn>
      </GetCallerIdentityResult></GetCallerIdentityResponse>`);
  } else if (body.includes('Action=DescribeStacks')) {
    response.writeHead(400).end(`<ErrorResponse><Error>
      <Code>ValidationError</Code><Message>Stack with id Skep does not exist</Message>
      </Error></ErrorResponse>`);
  } else if (body.includes('Action=DescribeVolumes')) {
    response.end('<DescribeVolumesResponse><volumeSet/></DescribeVolumesResponse>');
  } else response.writeHead(403).end();
});
const serverUrl = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

/** Resolves with the standard output. Rejects with all output if the command fails. */
async function run(command: string, args: string[], cwd = project): Promise<string> {
  // Remove variables that point to this checkout or to the user's AWS account.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(NODE_PATH|NODE_COMPILE_CACHE|npm_config_local_prefix|AWS_)/.test(name),
  );
  const path = process.env.PATH!.split(delimiter).filter((folder) => !folder.endsWith('node_modules/.bin'));
  const env = {
    ...Object.fromEntries(inherited),
    PATH: [dirname(process.execPath), ...path].join(delimiter),
    SKEP_STATE: join(scratch, 'state'),
    XDG_CACHE_HOME: join(scratch, 'cache'),
    CDK_HOME: join(scratch, 'cdk'),
    AWS_ENDPOINT_URL: serverUrl(),
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
  };
  const { stdout } = await promisify(execFile)(command, args, { cwd, env }).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`);
  });
  return stdout.trim();
}
const skep = (...args: string[]) => run('npx', ['--no', '--', 'skep', ...args]);

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await run('npm', ['run', 'pack', '--', '--to', tarballs], root);

  mkdirSync(project, { recursive: true });
  for (const [name, content] of Object.entries(projectFiles)) writeFileSync(join(project, name), content);
  const pinned = ['aws-cdk', 'aws-cdk-lib', 'constructs', '@types/node'].map(
    (name) => `${name}@${JSON.parse(read(root, 'node_modules', name, 'package.json')).version}`,
  );
  const flags = ['--prefer-offline', '--no-audit', '--ignore-scripts', `--@skep:registry=${serverUrl()}`];
  await run('npm', ['install', ...flags, ...globSync(join(tarballs, '*.tgz')), ...pinned]);
  mkdirSync(commandOnly);
  writeFileSync(join(commandOnly, 'package.json'), '{}');
  await run('npm', ['install', ...flags, join(tarballs, `skep-${version}.tgz`)], commandOnly);
}, 600_000);

afterAll(() => {
  server.close();
  rmSync(scratch, { recursive: true, force: true });
}, 300_000);

describe('the installed packages', { timeout: 180_000 }, () => {
  it('need no @skep package from a registry', () => {
    expect(requests).toEqual([]);
    for (const name of ['skep', '@skep/p2p-core', '@skep/sim', '@skep/infra']) {
      const { dependencies, peerDependencies } = JSON.parse(
        read(project, 'node_modules', name, 'package.json'),
      );
      expect(JSON.stringify([dependencies, peerDependencies])).not.toContain('@skep/');
    }
  });

  it('declare the version of Node that they need', () => {
    for (const name of ['skep', '@skep/p2p-core', '@skep/sim', '@skep/infra'])
      expect(JSON.parse(read(project, 'node_modules', name, 'package.json')).engines).toEqual({
        node: name === '@skep/infra' ? '>=22' : '>=24',
      });
  });

  it('suggest commands that work when pasted', async () => {
    expect(await skep('kill', '--help')).toContain('  npx skep kill leader');
  });

  it('bring no CDK, bundler or test tool with the command', () => {
    const { dependencies, devDependencies } = JSON.parse(read(root, 'package.json'));
    const unwanted = Object.keys({ ...dependencies, ...devDependencies });
    const installed = Object.keys(JSON.parse(read(commandOnly, 'package-lock.json')).packages);
    const found = unwanted.filter((name) => installed.some((path) => path.endsWith(`node_modules/${name}`)));
    // The Docker runner needs dockerode, which depends on Node's types.
    expect(found).toEqual(['@types/node', 'dockerode']);
  });

  it.concurrent('have types that resolve', async () => {
    expect(await run('node', [join(root, 'node_modules/typescript/bin/tsc')])).toBe('');
  });

  it.concurrent('run the demo with the command alone', async () => {
    const output = await run(
      'npx',
      ['--no', '--', 'skep', 'demo', '--peers', '2', '--exit', '--json'],
      commandOnly,
    );
    expect(JSON.parse(output)).toMatchObject({ ok: true });
  });

  it('let the control API load its dependencies from its copy in the state directory', async () => {
    writeFileSync(join(project, 'idle.yaml'), 'name: idle\ngroups: { app: { command: sleep 1d } }');
    await skep('up', 'idle.yaml');
    const [copy] = globSync(join(scratch, 'state/builds/*/skep'));
    await skep('down', '--delete-disks', '--yes');
    const names = Object.keys(JSON.parse(read(project, 'node_modules/skep/package.json')).dependencies);
    expect(names).toContain('dockerode');
    const script = names.map((name) => `import.meta.resolve('${name}');`).join('');
    await run('node', ['--input-type=module', '-e', script], copy);
  });

  it('run a study in worker processes', async () => {
    const scenario =
      'name: ab\ncluster: { bootstrap: 1, peers: 1 }\nexpect: { invariants: true }\nrepeats: 2';
    writeFileSync(join(project, 'study.yaml'), scenario);
    expect(JSON.parse(await skep('run', 'study.yaml', '--json'))).toMatchObject({ verdict: 'passed' });
  });

  it('find the scripts that start a program and shape its network', async () => {
    const cluster = { shaping: 'kernel', groups: { app: { command: 'echo up', ready: { log: 'up' } } } };
    writeFileSync(join(project, 'program.yaml'), JSON.stringify({ name: 'ab', cluster, for: '100ms' }));
    const output = await skep('run', 'program.yaml', '--runner', 'process', '--json');
    expect(JSON.parse(output)).toMatchObject({ verdict: 'passed' });
  });

  it('write the playground', async () => {
    await skep('playground', '--build', 'site');
    expect(read(project, 'site/index.html')).toContain('How a leader is elected');
  });

  it('run the example from the library’s README', async () => {
    await run('node', ['example.ts']);
    expect(read(project, 'copy/data.bin')).toBe(projectFiles['data.bin']);
  });

  it('run a test in a simulated world', async () => {
    expect(await run('node', ['--test', 'world.test.ts'])).toContain('pass 1');
  });

  it('synthesise a CDK app with the repository’s image source and loadable Lambda bundles', async () => {
    const stack = new Stack(new App({ outdir: join(scratch, 'reference') }));
    const { sourceHash } = new ImageBuilder(stack, 'Image', { logGroup: new LogGroup(stack, 'Logs') });
    expect(await run('node', ['app.ts'])).toBe(sourceHash);

    // The assembly is outside the project, so the bundles cannot load anything from node_modules.
    const bundle = dirname(globSync(join(scratch, 'assembly/asset.*/reap.mjs'))[0]!);
    const handlers = read(scratch, 'assembly/Bees.template.json').matchAll(/"(?!index)([a-z-]+)\.handler"/g);
    const script = [...handlers].map(
      ([, name]) => `console.log(typeof (await import('./${name}.mjs')).handler);`,
    );
    const output = await run('node', ['--input-type=module', '-e', script.join('')], bundle);
    expect(output.split('\n')).toEqual(Array(7).fill('function'));
  });

  it('run `skep aws deploy` as far as the CDK’s bootstrap check', async () => {
    await expect(skep('aws', 'deploy', '--yes', '--region', 'eu-central-1')).rejects.toThrow();
    expect(read(scratch, 'state/deployments/Skep.log')).toContain('Synthesis time');
    expect(requests.join('\n')).toContain('/cdk-bootstrap/');
  });

  it('say what to install if `skep aws deploy` cannot find @skep/infra', async () => {
    const folder = join(project, 'node_modules/@skep/infra');
    renameSync(folder, `${folder}-hidden`);
    try {
      await expect(skep('aws', 'deploy')).rejects.toThrow('npm install aws-cdk path/to/skep-infra');
    } finally {
      renameSync(`${folder}-hidden`, folder);
    }
  });
});

// npm installs the last commit, so this test does not see uncommitted changes.
it('an installation from the git URL runs the demo', { timeout: 900_000 }, async () => {
  const folder = join(scratch, 'from-git');
  mkdirSync(folder);
  await run(
    'npm',
    ['install', '--prefer-offline', '--no-audit', '--prefix', folder, `git+file://${root}`],
    folder,
  );
  const output = await run('npx', ['--no', '--', 'skep', 'demo', '--peers', '2', '--exit', '--json'], folder);
  expect(JSON.parse(output)).toMatchObject({ ok: true });
});
