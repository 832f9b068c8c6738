/** Deploys Skep into an emulated account with the CDK CLI and opens a tunnel to its control API. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { productImage } from '../containers/image.ts';
import { type Account, startAccount } from './account.ts';
import type { BuildEnvironment } from './front/builds.ts';
import type { Instance } from './front/instances.ts';
import { GROUP_TAG } from './front/scaling-groups.ts';
import { buildInstanceImage } from './instance/image.ts';
import { openSession, type Session } from './session.ts';

export interface DeploymentOptions {
  /** Additional CDK context values. */
  readonly context?: Readonly<Record<string, string>>;
  /** Receives a message for each completed step and each background error. */
  readonly onProgress?: (message: string) => void;
}

export interface Deployment {
  readonly account: Account;
  /** Stack outputs by name. */
  readonly outputs: Readonly<Record<string, string>>;
  /** The control plane's running instance, if any. */
  controlInstance(): Instance | undefined;
  /** Local URL of the control API. It keeps working when the instance is replaced. */
  readonly controlUrl: string;
  /** Runs `cdk destroy`. The account keeps running. */
  destroy(): Promise<void>;
  /** Stops the account and returns the Docker resources that leaked. */
  stop(): Promise<readonly string[]>;
}

export const STACK_NAME = 'Skep';

/** The control API's loopback port on its instance. */
export const CONTROL_PORT = 7701;
const root = join(import.meta.dirname, '../..');
const execute = promisify(execFile);

/** Starts an account, then runs `cdk bootstrap` and `cdk deploy`. */
export async function startDeployment(options: DeploymentOptions = {}): Promise<Deployment> {
  const { context = {}, onProgress = () => {} } = options;
  const image = productImage();
  const instanceImage = buildInstanceImage(image);
  onProgress('images built');
  const account = await startAccount({
    instanceImage,
    build: (environment, registry) => pushImage(image, environment, registry),
    onError: (message) => onProgress(`error: ${message}`),
  });
  onProgress('account started');
  const scratch = mkdtempSync(join(tmpdir(), 'skep-deployment-'));
  const appContext = {
    ...{
      stack: STACK_NAME,
      architecture: 'x86_64',
      cidr: account.vpcCidr,
      amiParameter: account.amiParameter,
    },
    ...context,
  };
  const cdk = (...args: string[]) => runCdk(account, args, { ...appContext }, scratch, onProgress);
  let session: Session | undefined;
  const stop = async () => {
    await session?.close();
    rmSync(scratch, { recursive: true, force: true });
    return account.stop();
  };
  try {
    await cdk('bootstrap', account.cdkEnvironment);
    onProgress('bootstrapped');
    const outputsFile = join(scratch, 'outputs.json');
    await cdk('deploy', '--require-approval', 'never', '--progress', 'events', '--outputs-file', outputsFile);
    onProgress('deployed');
    const outputs = JSON.parse(readFileSync(outputsFile, 'utf8'))[STACK_NAME] as Record<string, string>;
    const controlInstance = () =>
      account.front.instances
        .all()
        .find(
          ({ state, launch }) =>
            state === 'running' &&
            launch.instanceTags.some(({ Key, Value }) => Key === GROUP_TAG && Value === outputs.ControlGroup),
        );
    session = await openSession({ address: () => controlInstance()?.address, port: CONTROL_PORT });
    return {
      ...{ account, outputs, controlInstance, stop },
      controlUrl: `http://127.0.0.1:${session.port}`,
      destroy: async () => {
        await cdk('destroy', '--force');
        onProgress('destroyed');
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Replaces the CodeBuild build: pushes a prebuilt image with the requested tag. */
export async function pushImage(
  image: string,
  environment: BuildEnvironment,
  registry: string,
): Promise<void> {
  const { SKEP_REPOSITORY = '', SKEP_IMAGE_TAG } = environment;
  const pushed = `${registry}/${SKEP_REPOSITORY.split('/').slice(1).join('/')}:${SKEP_IMAGE_TAG}`;
  await execute('docker', ['tag', image, pushed]);
  try {
    await execute('docker', ['push', '--quiet', pushed]);
  } finally {
    await execute('docker', ['rmi', '--no-prune', pushed]);
  }
}

async function runCdk(
  account: Account,
  args: readonly string[],
  context: Readonly<Record<string, string>>,
  scratch: string,
  onProgress: (message: string) => void,
): Promise<void> {
  const contextArgs = Object.entries(context).flatMap(([key, value]) => ['--context', `${key}=${value}`]);
  const child = spawn(
    process.execPath,
    [
      join(root, 'node_modules/aws-cdk/bin/cdk'),
      ...args,
      ...contextArgs,
      '--output',
      join(scratch, 'assembly'),
    ],
    {
      cwd: root,
      env: { ...process.env, ...account.environment, CI: '1', HOME: scratch },
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  const output: string[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    createInterface(stream).on('line', (line) => {
      output.push(line);
      if (line.includes('_FAILED')) onProgress(`error: ${line}`);
    });
  }
  const [status] = await once(child, 'close');
  if (status !== 0) throw new Error(`cdk ${args[0]} failed:\n${output.join('\n')}`);
}
