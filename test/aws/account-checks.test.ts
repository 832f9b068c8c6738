/** Tests the checks of `skep doctor aws` and `skep aws deploy`. Moto is the account, with the quotas of a new one. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  DeleteSubnetCommand,
  DescribeSubnetsCommand,
  EC2Client,
  RunInstancesCommand,
} from '@aws-sdk/client-ec2';
import { PutParameterCommand, SSMClient } from '@aws-sdk/client-ssm';
import { tagKeys } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Emulator } from '../../tools/aws-local/account/emulator.ts';
import { installFakeTunnel } from '../../tools/aws-local/account/tunnel-programs.ts';
import { startMoto } from './moto.ts';
import { clientOf, createOutputsStack } from './outputs-stack.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });

const state = mkdtempSync(join(tmpdir(), 'skep-checks-'));
const programs = installFakeTunnel(join(state, 'bin'));
let moto: Emulator;
/** Values by quota code. The user may not read the others. */
let quotas: Record<string, number>;
/** The account's plan, or the error with which AWS answers the question for it. */
let plan: 'FREE' | 'PAID' | 'ResourceNotFoundException' | 'AccessDeniedException';
const server = createServer(async (request, response) => {
  if (request.url?.startsWith('/plan')) {
    if (plan.endsWith('Exception')) response.writeHead(400, { 'x-amzn-errortype': plan });
    response.end(JSON.stringify({ accountPlanType: plan }));
    return;
  }
  if (request.url?.startsWith('/ec2')) {
    const items = '<item><serviceManaged>alb</serviceManaged></item>'.repeat(5);
    response.end(
      `<Response><addressesSet>${items}<item><domain>vpc</domain></item></addressesSet></Response>`,
    );
    return;
  }
  const isLambda = request.url?.includes('account-settings');
  const value = quotas[isLambda ? 'lambda' : ((await json(request)) as { QuotaCode: string }).QuotaCode];
  if (value === undefined) response.writeHead(403, { 'x-amzn-errortype': 'AccessDeniedException' }).end('{}');
  else
    response.end(
      JSON.stringify({ Quota: { Value: value }, AccountLimit: { UnreservedConcurrentExecutions: value } }),
    );
});

beforeAll(async () => {
  moto = await startMoto();
  await once(server.listen(0, '127.0.0.1'), 'listening');
});
beforeEach(() => {
  plan = 'PAID';
});
afterAll(async () => {
  server.close();
  await moto?.stop();
  rmSync(state, { recursive: true, force: true });
});

function environment() {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    ...moto.environment,
    AWS_ENDPOINT_URL_SERVICE_QUOTAS: url,
    AWS_ENDPOINT_URL_LAMBDA: url,
    AWS_ENDPOINT_URL_FREETIER: `${url}/plan`,
    PATH: `${programs}:${process.env.PATH}`,
  };
}
const skep = (...args: string[]) => runCli(args, state, environment());

it('a new account fails before the confirmation, and learns what fits and how to get more', async () => {
  quotas = { 'L-1216C47A': 5, 'L-9D07B6EF': 0, lambda: 5 };
  const { code, stderr } = await skep('aws', 'deploy');
  expect(stderr).toContain('Run: npx cdk bootstrap aws://123456789012/eu-central-1');
  expect(stderr).toContain('Skep needs 18 for 9 instances. Only 2 would fit');
  for (const request of ['L-1216C47A --desired-value 64', 'L-B99A9384'])
    expect(stderr).toMatch(
      new RegExp(`Run: aws service-quotas request-service-quota-increase .* ${request} `),
    );
  expect(stderr).toMatch(/concurrent CodeBuild builds\n.*--local-build/);
  expect(stderr).not.toContain('Run: npx skep');
  expect(code).toBe(5);
});

it.each([
  ['PAID', /ok +on-demand vCPUs\n.*Skep needs 4 for 4 instances.*c7a.medium/],
  ['FREE', /ok +a plan that allows.*\n.*Free plan.*\n.*\n.*Skep needs 8 for 4 instances/],
  ['AccessDeniedException', /^Warning: the account's plan is unknown.*Skep needs 4 for 4 instances/s],
] as const)('the acceptance run chooses its instance type if the plan is %s', async (answer, expected) => {
  // The missing CodeBuild quota ends the run before it deploys.
  quotas = { 'L-1216C47A': 5, 'L-9D07B6EF': 0 };
  plan = answer;
  const script = join(import.meta.dirname, '../../tools/aws-acceptance/main.ts');
  const options = { cwd: state, env: { ...process.env, ...environment() } };
  const stdout = await new Promise((done) =>
    execFile(process.execPath, [script, '--yes'], options, (_, text) => done(text)),
  );
  expect(stdout).toMatch(expected);
});

it('a quota that the user may not read is unknown, so the account is not called ready, but may be used', async () => {
  quotas = {};
  const parameter = { Name: '/cdk-bootstrap/hnb659fds/version', Type: 'String', Value: '30' } as const;
  await new SSMClient(clientOf(moto)).send(new PutParameterCommand(parameter));
  const [doctor, deploy] = await Promise.all([
    skep('doctor', 'aws', '--timeout', '60'),
    skep('aws', 'deploy'),
  ]);
  expect(doctor).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^aws: not fully checked.*unknown +on-demand vCPUs\n +AWS denied/s),
  });
  expect(doctor.stdout).toMatch(/Elastic IPs \(needed only for an open swarm\)\n +AWS denied/);
  expect(deploy).toMatchObject({ code: 2, stderr: expect.stringContaining('Use --yes') });
});

it('the addresses of load balancers do not count as Elastic IPs', async () => {
  quotas = { 'L-0263D0A3': 5 };
  const usual = environment();
  const withAddresses = { ...usual, AWS_ENDPOINT_URL_EC2: `${usual.AWS_ENDPOINT_URL_LAMBDA}/ec2` };
  const { stdout } = await runCli(['doctor', 'aws', '--timeout', '60'], state, withAddresses);
  expect(stdout).toMatch(/ok +Elastic IPs.*\n.*The quota is 5, and others use 1\./);
});

it.each([
  ['FREE', 5, /missing +a plan that allows.*\n.*does not allow m7g.large or c7g.large. Use t3.micro/],
  ['ResourceNotFoundException', 2, /ok +a plan that allows/],
  ['AccessDeniedException', 2, /unknown +a plan that allows.*\n +AWS denied/],
] as const)(
  'if the plan is %s, a deployment with large types exits with %i',
  async (answer, exitCode, text) => {
    quotas = {};
    plan = answer;
    const spec = join(state, 'large.yaml');
    writeFileSync(spec, '{ name: lab, placement: { instanceTypes: [t4g.small, c7g.large] } }');
    const options = ['--control-instance-type', 'm7g.large', '--set', 'architecture=arm64'];
    const { code, stderr } = await skep('aws', 'deploy', spec, ...options);
    expect(stderr).toMatch(text);
    // With 2, the command has passed its checks and asks for --yes.
    expect(code).toBe(exitCode);
  },
);

it("shows Skep's warnings of synthesis before the confirmation", async () => {
  quotas = {};
  const spec = join(state, 'even.yaml');
  writeFileSync(spec, '{ name: lab, bootstrap: 2 }');
  const { stderr } = await skep('aws', 'deploy', spec);
  expect(stderr).toMatch(/Warning: 2 bootstrap nodes tolerate .* Use an odd number\.\n.*Use --yes/s);
  expect(stderr).not.toContain('never expires');
});

it('a zone that lacks an instance type fails before the confirmation', async () => {
  quotas = {};
  const spec = join(state, 'zones.yaml');
  const deploy = (placement: string, ...args: string[]) => {
    writeFileSync(spec, `{ name: lab, placement: ${placement} }`);
    return skep('aws', 'deploy', spec, '--region', 'us-east-1', '--set', 'architecture=arm64', ...args);
  };
  const lacking = await deploy('{ zones: [us-east-1a, us-east-1e], instanceTypes: [c7g.large, m7g.large] }');
  expect(lacking.stderr).toMatch(
    /missing +the instance types.*\n.*t4g.small in us-east-1e.*m7g.large in us-east-1e/,
  );
  expect(lacking.stderr).toMatch(/These zones offer all of the types: us-east-1a, us-east-1b/);
  expect((await deploy('{}')).stderr).toMatch(/ok +the instance types/);
  expect((await deploy('{ instanceTypes: [c7g.huge] }')).stderr).toContain(
    'c7g.huge in us-east-1a and c7g.huge in us-east-1b.',
  );
});

it.each([
  ['3', 'eu-central-1', 2, 'Use --yes'],
  ['3', 'us-west-1', 5, 'The account has only 2 zones in us-west-1.'],
  ['[us-east-1a]', 'eu-central-1', 2, 'The zone us-east-1a is not in eu-central-1.'],
])('a deployment with the zones %s in %s exits with %i', async (zones, region, code, text) => {
  quotas = {};
  const spec = join(state, 'zones.yaml');
  writeFileSync(spec, `{ name: lab, placement: { zones: ${zones} } }`);
  const result = await skep('aws', 'deploy', spec, '--region', region);
  expect(result).toMatchObject({ code, stderr: expect.stringContaining(text) });
});

it('an account without a default subnet or without room for a VPC fails before the confirmation', async () => {
  quotas = { 'L-F678F1CE': 1 };
  const ec2 = new EC2Client({ ...clientOf(moto), region: 'eu-west-3' });
  const { Subnets } = await ec2.send(new DescribeSubnetsCommand({}));
  await ec2.send(new DeleteSubnetCommand({ SubnetId: Subnets![0]!.SubnetId }));
  const spec = join(state, 'zones.yaml');
  writeFileSync(spec, '{ name: lab, placement: { zones: 3 } }');
  const { code, stderr } = await skep('aws', 'deploy', spec, '--region', 'eu-west-3');
  expect(stderr).toContain('placement: { zones: [eu-west-3a, eu-west-3b, eu-west-3c] }');
  expect(stderr).toMatch(/missing +room for a VPC\n.*The quota is 1, and the region has 1 VPC/);
  expect(code).toBe(5);
});

describe('the advice for a ring of three nodes', () => {
  const spec = join(state, 'ring.yaml');
  /** The second region has no c7a.medium. */
  const regions = ['eu-central-1', 'ca-central-1'];
  const accounts = [
    { vcpus: 5, builds: 0, plan: 'PAID', fits: true },
    { vcpus: 5, builds: 15, plan: 'PAID', fits: true },
    { vcpus: 32, builds: 0, plan: 'FREE', fits: true },
    { vcpus: 5, builds: 0, plan: 'FREE', fits: false },
    { vcpus: 1, builds: 15, plan: 'PAID', fits: false },
  ] as const;
  const [newAccount, , freeAccount] = accounts;
  const rows = [
    ...accounts.map((account) => ({ ...account, region: regions[0]!, option: '--set architecture=arm64' })),
    ...accounts.map((account) => ({ ...account, region: regions[1]!, option: '--set architecture=x86_64' })),
    { ...newAccount, region: regions[0]!, option: '--stack Ring' },
    { ...newAccount, region: regions[0]!, option: '--instance-type c7g.medium' },
    { ...newAccount, region: regions[1]!, option: '--instance-type c7a.medium' },
    // In this region, no x86_64 type with one vCPU exists in both of the first two zones.
    { ...newAccount, region: 'sa-east-1', option: '--set architecture=x86_64', fits: false },
    {
      ...newAccount,
      region: 'sa-east-1',
      option: '--set architecture=x86_64 --instance-type c7a.medium',
      fits: false,
    },
    { ...freeAccount, region: regions[0]!, option: '--control-instance-type m7i.large' },
  ];

  beforeAll(async () => {
    writeFileSync(spec, '{ name: lab, bootstrap: 3, peers: 0 }');
    const parameter = {
      Name: '/cdk-bootstrap/hnb659fds/version',
      Type: 'String',
      Value: '30',
      Overwrite: true,
    } as const;
    for (const region of new Set(rows.map((row) => row.region)))
      await new SSMClient({ ...clientOf(moto), region }).send(new PutParameterCommand(parameter));
  });

  it.each(rows)(
    'works with $vcpus vCPUs, $builds builds and the plan $plan in $region, after $option',
    async (row) => {
      quotas = { 'L-1216C47A': row.vcpus, 'L-5ED1D25B': row.builds, 'L-9D07B6EF': row.builds, lambda: 10 };
      plan = row.plan;
      const given = [spec, '--ttl 4h', `--region ${row.region}`, '--set volumeGiB=40', row.option];
      const { stderr } = await skep('aws', 'deploy', ...given.join(' ').split(' '));
      const commands = stderr.match(/(?<=Run: ).*/g) ?? [];
      const start = row.fits ? 'npx skep aws deploy ' : 'aws service-quotas request-service-quota-increase ';
      expect(commands, stderr).toEqual([expect.stringContaining(start)]);
      if (!row.fits) return;
      for (const option of given.filter((each) => !each.includes('instance-type')))
        expect(commands[0]).toContain(option);
      const advised = await skep(...commands[0]!.split(' ').slice(2));
      // The question comes after the checks and the synthesis.
      expect(advised.stderr).toMatch(/ok +on-demand vCPUs.*ok +the instance types.*Use --yes/s);
    },
  );

  it('says what to set if only the instance type is arm64', async () => {
    quotas = {};
    const { stderr } = await skep('aws', 'deploy', spec, '--instance-type', 'c7g.medium');
    expect(stderr).toContain('Choose another type, or set architecture=arm64.');
  });

  it("shows the CDK app's own error before it builds", async () => {
    quotas = {};
    const options = ['--local-build', '--set', 'architecture=x86_64', '--instance-type', 'c7g.medium'];
    const { stderr } = await skep('aws', 'deploy', spec, ...options);
    expect(stderr).toContain('skep: c7g.medium is arm64, but the image is built for x86_64.');
    expect(stderr).not.toContain('Building');
  });
});

it('a study that exceeds the quota or the plan does not start', async () => {
  quotas = { 'L-1216C47A': 32, 'L-34B43A08': 32 };
  const resources = { Queue: { Type: 'AWS::SQS::Queue' } };
  await createOutputsStack(moto, 'Small', resources, {});
  await createOutputsStack(moto, 'Large', resources, { NodeInstanceType: 'c7g.xlarge', Spot: 'peer' });
  const scenario = join(state, 'crowd.yaml');
  writeFileSync(
    scenario,
    '{ name: crowd, cluster: { bootstrap: 1, peers: 2 }, content: [{ name: a.bin, bytes: 1 MiB }], expect: { downloads: { within: 2m } } }',
  );
  const run = (...args: string[]) =>
    skep('run', scenario, '--runner', 'aws', '--out', join(state, 'runs'), ...args);
  const study = await run('--stack', 'Small', '--vary', 'cluster.peers=2,16');
  expect(study.stderr).toMatch(
    /missing +on-demand vCPUs\n.*Skep needs 34 for 17 instances. Only 16 would fit\./,
  );
  expect(study.code).toBe(5);
  const parallel = await run('--stack', 'Small', '--repeats', '8', '--jobs', '6');
  expect(parallel).toMatchObject({ code: 5, stderr: expect.stringContaining('needs 36 for 18 instances') });
  quotas['L-34B43A08'] = 5;
  const single = await run('--stack', 'Large');
  expect(single.stderr).toMatch(/missing +Spot vCPUs\n.*Skep needs 8 for 2 instances/);
  expect(single.code).toBe(5);
  quotas = {};
  plan = 'FREE';
  const free = await run('--stack', 'Large');
  expect(free).toMatchObject({ code: 5, stderr: expect.stringContaining('does not allow c7g.xlarge') });
});

it('counts the instances of others, Spot by itself, and the free addresses of an existing VPC', async () => {
  quotas = { 'L-1216C47A': 8, 'L-34B43A08': 10 };
  const ec2 = new EC2Client(clientOf(moto));
  const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock: '10.9.0.0/16' }));
  const { Subnet } = await ec2.send(new CreateSubnetCommand({ VpcId: Vpc!.VpcId, CidrBlock: '10.9.0.0/28' }));
  const SubnetId = Subnet!.SubnetId;
  for (const [Value, count] of [
    ['Skep', 1],
    ['Wasps', 7],
  ] as const) {
    await ec2.send(
      new RunInstancesCommand({
        ImageId: 'ami-12345678',
        InstanceType: 'c5.large',
        MinCount: count,
        MaxCount: count,
        SubnetId,
        TagSpecifications: [{ ResourceType: 'instance', Tags: [{ Key: tagKeys.deployment, Value }] }],
      }),
    );
  }
  const network = JSON.stringify({
    nodeSubnets: [{ subnetId: SubnetId }],
    peerSubnets: [{ subnetId: SubnetId }],
  });
  const { stderr } = await skep(
    'aws',
    'deploy',
    '--set',
    'image=x',
    '--set',
    'spot=peer',
    '--set',
    `network=${network}`,
  );
  expect(stderr).toMatch(/missing +on-demand vCPUs\n.*other instances use 14. Skep needs 8 for 4 instances/);
  expect(stderr).toMatch(/ok +Spot vCPUs\n.*other instances use 0. Skep needs 10 for 5 instances/);
  expect(stderr).toMatch(/ok +free addresses for the ring.*\n.*room for 4 nodes. Skep needs 3/);
  expect(stderr).toMatch(/missing +free addresses for peers\n.*room for 4 nodes. Skep needs 5/);
  expect(stderr).not.toContain('CodeBuild');
});
