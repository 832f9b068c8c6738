/**
 * A lightweight deployment for CLI tests: moto, a control API that runs machines as processes, and
 * fake-tunnel.js.
 */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { CreateSecretCommand, SecretsManagerClient } from '@aws-sdk/client-secrets-manager';
import { type ControlApiProcess, startControlApi } from 'skep/api/control-api-process';
import type { StackOutputs } from 'skep/runners/aws/stack-outputs';
import { EMULATOR_REGION, type Emulator } from '../../tools/aws-local/account/emulator.ts';
import { installFakeTunnel } from '../../tools/aws-local/account/tunnel-programs.ts';
import { currentBuild } from '../../tools/current-build.ts';
import { startMoto } from './moto.ts';
import { clientOf, createOutputsStack, ownTags, type Value } from './outputs-stack.ts';

/** The control API's admin token. */
export const token = 'f'.repeat(64);
export const STACK = 'Bees';

export const vpc = { Vpc: { Type: 'AWS::EC2::VPC', Properties: { CidrBlock: '10.0.0.0/16' } } };
export const group = {
  ...vpc,
  Subnet: { Type: 'AWS::EC2::Subnet', Properties: { CidrBlock: '10.0.0.0/24', VpcId: { Ref: 'Vpc' } } },
  Template: {
    Type: 'AWS::EC2::LaunchTemplate',
    Properties: {
      LaunchTemplateData: {
        ImageId: 'ami-12345678',
        InstanceType: 't4g.small',
        TagSpecifications: [{ ResourceType: 'instance', Tags: ownTags }],
      },
    },
  },
  Group: {
    Type: 'AWS::AutoScaling::AutoScalingGroup',
    Properties: {
      MinSize: '1',
      MaxSize: '1',
      DesiredCapacity: '1',
      VPCZoneIdentifier: [{ Ref: 'Subnet' }],
      LaunchTemplate: {
        LaunchTemplateId: { Ref: 'Template' },
        Version: { 'Fn::GetAtt': ['Template', 'LatestVersionNumber'] },
      },
    },
  },
};

export interface StartedTunnel {
  readonly pid: number;
  readonly args: readonly string[];
}

export class TunnelledDeployment {
  /** Temporary directory, removed by `stop`. */
  readonly directory: string;
  /** The CLI's state directory. */
  readonly state: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The stack's outputs. Tests can reuse them for other stacks. */
  readonly outputs: Partial<Record<keyof StackOutputs, Value>>;
  readonly moto: Emulator;
  readonly #controlApi: ControlApiProcess;

  private constructor(
    parts: { directory: string; moto: Emulator; controlApi: ControlApiProcess },
    outputs: Partial<Record<keyof StackOutputs, Value>>,
  ) {
    const { directory, moto, controlApi } = parts;
    this.directory = directory;
    this.state = join(directory, 'state');
    this.moto = moto;
    this.#controlApi = controlApi;
    this.outputs = outputs;
    this.environment = {
      ...moto.environment,
      PATH: `${join(directory, 'bin')}:${process.env.PATH}`,
      TUNNEL_TARGET: new URL(controlApi.url).host,
      TUNNEL_LOG: join(directory, 'tunnels'),
    };
  }

  static async start(): Promise<TunnelledDeployment> {
    const directory = mkdtempSync(join(tmpdir(), 'skep-tunnelled-'));
    writeFileSync(join(directory, 'token'), token, { mode: 0o600 });
    installFakeTunnel(join(directory, 'bin'));
    const [moto, controlApi] = await Promise.all([
      startMoto(),
      startControlApi(
        {
          stateDirectory: join(directory, 'control-api'),
          port: 0,
          adminTokenFile: join(directory, 'token'),
          logFile: join(directory, 'control-api.log'),
          exitWithParent: true,
          runner: { SKEP_RUNNER: 'process' },
        },
        join(await currentBuild(), 'control-api.mjs'),
      ),
    ]);
    const { ARN = '' } = await new SecretsManagerClient(clientOf(moto)).send(
      new CreateSecretCommand({ Name: 'admin', SecretString: JSON.stringify({ token }) }),
    );
    const bucket = 'bees-bundles';
    await new S3Client({ ...clientOf(moto), forcePathStyle: true }).send(
      new CreateBucketCommand({
        Bucket: bucket,
        CreateBucketConfiguration: { LocationConstraint: EMULATOR_REGION },
      }),
    );
    const outputs = { AdminTokenSecret: ARN, ControlGroup: { Ref: 'Group' }, BundlesBucket: bucket };
    await createOutputsStack(moto, STACK, group, outputs);
    return new TunnelledDeployment({ directory, moto, controlApi }, outputs);
  }

  /** The control API's address without a tunnel. */
  get url(): string {
    return this.#controlApi.url;
  }

  /** Returns all tunnels started so far. */
  tunnels(): StartedTunnel[] {
    const log = join(this.directory, 'tunnels');
    if (!existsSync(log)) return [];
    return readFileSync(log, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  }

  async stop(): Promise<void> {
    for (const { pid } of this.tunnels()) killIfRunning(pid);
    this.#controlApi.child.kill('SIGKILL');
    await this.moto.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

function killIfRunning(pid: number): void {
  if (isRunning(pid)) process.kill(pid, 'SIGKILL');
}
