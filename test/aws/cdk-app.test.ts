/** Runs the app in a child process, as the CDK CLI does. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { bundleFunctions } from '@skep/infra/function-code';
import { stackOutputs } from 'skep/runners/aws/stack-outputs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { pathOf } from '../../tools/aws-local/account/emulator.ts';
import { copySource } from './source-copy.ts';

const repository = join(import.meta.dirname, '../..');
const TIMEOUT_MS = 180_000;

const scratch = mkdtempSync(join(tmpdir(), 'skep-synthesis-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

interface Run {
  readonly context: Record<string, unknown>;
  /** The clone whose app runs. */
  readonly root?: string;
  readonly cwd?: string;
  /** A subfolder for the output. */
  readonly below?: string;
  readonly environment?: Record<string, string>;
}

function synthesise({ context, root = repository, cwd = tmpdir(), below = '', environment = {} }: Run) {
  const directory = join(mkdtempSync(join(scratch, 'out-')), below);
  const { status, stderr } = spawnSync(process.execPath, [join(root, 'infra/bin/skep.ts')], {
    cwd,
    encoding: 'utf8',
    env: {
      // Synthesis must work without Docker and without downloads.
      PATH: process.env.PATH,
      CDK_OUTDIR: directory,
      CDK_CONTEXT_JSON: JSON.stringify(context),
      npm_config_offline: 'true',
      DOCKER_HOST: 'tcp://127.0.0.1:9',
      ...environment,
    },
  });
  return { status, stderr, directory };
}

/** Reads all files of an assembly, except the one with timings. */
function contents(directory: string): Record<string, string> {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => join(directory, name))
    .filter((path) => statSync(path).isFile())
    .map((path): [string, string] => [relative(directory, path), readFileSync(path, 'latin1')]);
  return Object.fromEntries(files.filter(([name]) => name !== 'performance-counters.json'));
}

/** The name of the asset with the code of the functions. */
const functionsIn = (directory: string) =>
  readdirSync(directory).find(
    (name) => name.startsWith('asset.') && readdirSync(join(directory, name)).includes('reap.mjs'),
  )!;

/** These tests are slow. The quicker tests in ../../infra/lib cover the templates. */
describe('the app', () => {
  const context = { stack: 'Bees', peers: '7', zones: 'eu-central-1a', expiresAt: '2027-01-31T18:00:00Z' };
  let first: ReturnType<typeof synthesise>;
  beforeAll(() => {
    first = synthesise({ context, environment: { TZ: 'Pacific/Auckland', LANG: 'C' } });
  }, TIMEOUT_MS);

  it('produces the same assembly in another directory and time zone', { timeout: TIMEOUT_MS }, () => {
    expect(first).toMatchObject({ status: 0 });
    const second = synthesise({
      context,
      cwd: import.meta.dirname,
      below: 'deeper',
      environment: { TZ: 'America/New_York', LANG: 'de_DE.UTF-8', AWS_REGION: 'us-east-1' },
    });
    expect(second).toMatchObject({ status: 0 });
    const [one, other] = [contents(first.directory), contents(second.directory)];
    expect(Object.keys(other).sort()).toEqual(Object.keys(one).sort());
    for (const [name, content] of Object.entries(one)) expect(other[name] === content, name).toBe(true);
  });

  it('bundles the same functions into any folder', () => {
    const folder = mkdtempSync(join(scratch, 'functions-'));
    bundleFunctions(folder);
    expect(contents(folder)).toEqual(contents(join(first.directory, functionsIn(first.directory))));
  });

  it('bundles the functions again after a change to a module that they import', {
    timeout: TIMEOUT_MS,
  }, () => {
    const source = copySource(scratch);
    const hasNewLine = () => {
      const { directory } = synthesise({
        context,
        root: source,
        environment: { CDK_VALIDATION: 'false' },
      });
      return Object.values(contents(join(directory, functionsIn(directory)))).some((text) =>
        text.includes('new line 7'),
      );
    };
    expect(hasNewLine()).toBe(false);
    appendFileSync(join(source, 'contract/src/aws/lambdas.ts'), "console.log('new line 7');");
    expect(hasNewLine()).toBe(true);
  });

  it('bundles every function with its dependencies', () => {
    const template = JSON.parse(readFileSync(join(first.directory, 'Skep.template.json'), 'utf8'));
    const handlers = Object.values<{ Type: string; Properties: { Handler: string } }>(template.Resources)
      .filter(({ Type }) => Type === 'AWS::Lambda::Function')
      .map(({ Properties }) => Properties.Handler)
      .filter((handler) => handler !== 'index.handler');
    expect(handlers).toHaveLength(7);
    const asset = functionsIn(first.directory);
    for (const handler of handlers) {
      const program = `./${asset}/${handler.replace('.handler', '.mjs')}`;
      const loaded = spawnSync(
        process.execPath,
        ['--input-type=module', '-e', `console.log(typeof (await import('${program}')).handler)`],
        { cwd: first.directory, encoding: 'utf8', env: {} },
      );
      expect(loaded).toMatchObject({ stdout: 'function\n', stderr: '' });
    }
  });

  it('produces templates that pass cfn-lint (from tools/aws-local/install-emulators)', {
    timeout: TIMEOUT_MS,
  }, () => {
    const subnet = (name: string, zone: string) => ({ subnetId: `subnet-0123456789abcdef${name}`, zone });
    const other = synthesise({
      context: {
        'aws:cdk:bundling-stacks': [],
        architecture: 'arm64',
        spot: 'true',
        onDemandFallback: 'true',
        volumeThroughput: '500',
        alertEmail: 'ada@example.org',
        budgetUsd: '20',
        network: {
          vpcId: 'vpc-0123456789abcdef0',
          nodeSubnets: [{ ...subnet('0', 'eu-central-1a'), cidr: '10.0.0.0/20' }],
          peerSubnets: [{ ...subnet('3', 'eu-central-1a'), cidr: '10.0.16.0/20' }],
          controlSubnets: [subnet('1', 'eu-central-1a'), subnet('2', 'eu-central-1b')],
        },
        domain: {
          name: 'skep.example.org',
          hostedZoneId: 'Z0123456789',
          certificateArn:
            'arn:aws:acm:eu-central-1:123456789012:certificate/12345678-1234-1234-1234-123456789012',
        },
      },
    });
    expect(other.status, other.stderr).toBe(0);
    const templates = [first, other].map(({ directory }) => join(directory, 'Skep.template.json'));
    const { status, stdout, stderr, error } = spawnSync(
      pathOf('cfn-lint'),
      ['--regions', 'eu-central-1', '--non-zero-exit-code', 'error', '--template', ...templates],
      { encoding: 'utf8' },
    );
    expect(status, error?.message ?? stdout + stderr).toBe(0);
  });

  it('tells the update check which context keys are set', () => {
    const { Resources } = JSON.parse(readFileSync(join(first.directory, 'Skep.template.json'), 'utf8'));
    const check = Object.keys(Resources).find((id) => id.startsWith('ClusterUpdateCheck'))!;
    expect(Resources[check].Properties.Given).toEqual(['expiresAt', 'peers', 'zones']);
  });

  it('defines the stack outputs that the CLI reads', () => {
    const template = JSON.parse(readFileSync(join(first.directory, 'Skep.template.json'), 'utf8'));
    const values = Object.entries<{ Value: unknown }>(template.Outputs).map(([name, { Value }]) => [
      name,
      typeof Value === 'string' ? Value : 'some text',
    ]);
    expect(() => stackOutputs('Bees', Object.fromEntries(values))).not.toThrow();
  });
});

it('the app reports an invalid context in one line and writes no assembly', { timeout: TIMEOUT_MS }, () => {
  const { status, stderr, directory } = synthesise({ context: { zones: 'Frankfurt' } });
  expect(status).toBe(1);
  expect(stderr).toBe(
    'There is no zone Frankfurt. Set `zones: 1` to take the first zones of the region, or use a name such as eu-central-1a.\n',
  );
  expect(readdirSync(directory)).not.toContain('manifest.json');
});
