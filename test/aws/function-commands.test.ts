/** Tests `skep aws build` and `skep nodes test --stack` against MiniStack, with fake Lambda functions. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CloudWatchLogsClient,
  CreateLogGroupCommand,
  CreateLogStreamCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import type { BuildAnswer } from '@skep/contract';
import { runCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type * as z from 'zod';
import type { Emulator } from '../../tools/aws-local/account/emulator.ts';
import { startMiniStack } from '../../tools/aws-local/account/ministack.ts';
import { clientOf, createOutputsStack } from './outputs-stack.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 180_000 });

const logPlace = { logGroup: '/skep/build', logStream: 'b1' };
const IMAGE = `bees@sha256:${'0'.repeat(64)}`;
const building: z.input<typeof BuildAnswer> = { state: 'building', buildId: 'bees:1', ...logPlace };

describe('skep aws build, skep nodes test --stack (MiniStack, from tools/aws-local/install-emulators)', () => {
  let directory: string;
  let ministack: Emulator;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'skep-build-'));
    ministack = await startMiniStack();
  });
  afterEach(async () => {
    await ministack?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** Creates a stack with one function that runs `program`. */
  async function deployed(
    name: string,
    output: 'BuildFunction' | 'RunTestsFunction',
    program: string,
    outputs: object = {},
  ): Promise<void> {
    const resources = {
      Role: { Type: 'AWS::IAM::Role', Properties: { AssumeRolePolicyDocument: {} } },
      Function: {
        Type: 'AWS::Lambda::Function',
        Properties: {
          Runtime: 'nodejs24.x',
          Handler: 'index.handler',
          Role: { 'Fn::GetAtt': ['Role', 'Arn'] },
          Code: { ZipFile: program },
        },
      },
    };
    await createOutputsStack(ministack, name, resources, {
      [output]: { Ref: 'Function' },
      SourceHash: 'abc',
      ...outputs,
    });
  }

  /** Source of a function that returns these responses in order, then repeats the last one. */
  const builder = (...answers: readonly object[]): string =>
    `const answers = ${JSON.stringify(answers)};
     exports.handler = async ({ sourceHash, waitMs }) => {
       if (sourceHash !== 'abc' || waitMs !== 0) throw new Error('unexpected request');
       return answers.length > 1 ? answers.shift() : answers[0];
     };`;

  const run = (...args: string[]) =>
    runCli([...args, '--json'], join(directory, 'state'), { ...ministack.environment });

  it('prints each log line once until the build finishes', async () => {
    await deployed('Bees', 'BuildFunction', builder(building, building, { state: 'built', image: IMAGE }));
    const logs = new CloudWatchLogsClient(clientOf(ministack));
    const { logGroup: logGroupName, logStream: logStreamName } = logPlace;
    await logs.send(new CreateLogGroupCommand({ logGroupName }));
    await logs.send(new CreateLogStreamCommand({ logGroupName, logStreamName }));
    const lines = ['Step 1/9 : FROM base', 'Step 2/9 : COPY . .\n', '\u001b[31mred\u001b[0m'];
    const logEvents = lines.map((message, index) => ({ timestamp: Date.now() + index, message }));
    await logs.send(new PutLogEventsCommand({ logGroupName, logStreamName, logEvents }));

    const { code, stdout, stderr } = await run('aws', 'build', '--stack', 'Bees', '--wait');
    expect({ code, stderr }).toMatchObject({ code: 0, stderr: expect.stringContaining('Step 1/9') });
    expect(JSON.parse(stdout)).toEqual({ stack: 'Bees', sourceHash: 'abc', state: 'built', image: IMAGE });
    expect(stderr.match(/Step 2/g)).toHaveLength(1);
    expect(stderr).not.toContain('\u001b');
  });

  it('reports a running build, a failed build, a function error and an invalid response', async () => {
    await deployed('Goes', 'BuildFunction', builder(building));
    expect(JSON.parse((await run('aws', 'build', '--stack', 'Goes')).stdout)).toMatchObject({
      state: 'building',
    });

    await deployed(
      'Fails',
      'BuildFunction',
      builder({ state: 'failed', message: 'no space left on device' }),
    );
    const failed = await run('aws', 'build', '--stack', 'Fails', '--wait');
    expect(failed).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/The build failed: no space left/),
    });

    const throws = "exports.handler = async () => { throw new Error('table is gone') };";
    await deployed('Throws', 'BuildFunction', throws, { LogGroup: '/skep/Own' });
    const threw = await run('aws', 'build', '--stack', 'Throws');
    expect(threw).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/failed: table is gone.*aws logs tail \/skep\/Own`/),
    });

    await deployed('Old', 'BuildFunction', builder({ status: 'SUCCEEDED' }));
    const old = await run('aws', 'build', '--stack', 'Old');
    expect(old).toMatchObject({ code: 1, stderr: expect.stringMatching(/Deploy the stack again/) });
  });

  it('runs the self-tests through the stack’s function without a tunnel', async () => {
    const results = [
      {
        slot: 'bootstrap-1',
        generation: 2,
        outcome: 'passed',
        checks: [{ name: 'ring', outcome: 'passed', detail: 'Good.', tookMs: 5 }],
      },
      { slot: 'peer-1', generation: 1, outcome: 'missing', checks: [] },
    ];
    const program = `exports.handler = async (asked) => {
      if (JSON.stringify(asked) !== '{"cluster":"lab","waitMs":120000}') throw new Error('unexpected request');
      return { ok: false, results: ${JSON.stringify(results)} };
    };`;
    await deployed('Bees', 'RunTestsFunction', program, { ClusterName: 'lab' });
    const tested = await run('nodes', 'test', '--stack', 'Bees');
    expect(tested.code).toBe(1);
    expect(JSON.parse(tested.stdout)).toEqual({ cluster: 'lab', ok: false, results });
    const other = await run('nodes', 'test', '--stack', 'Bees', '--cluster', 'wasps');
    expect(other).toMatchObject({ code: 1, stderr: expect.stringMatching(/unexpected request/) });

    await deployed('Lab', 'RunTestsFunction', program);
    const undeclared = await run('nodes', 'test', '--stack', 'Lab');
    expect(undeclared).toMatchObject({ code: 2, stderr: expect.stringContaining('declares no cluster') });
  });
});
