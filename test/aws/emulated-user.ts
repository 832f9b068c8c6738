/**
 * The environment of a CLI user with an emulated account. Instances are containers, and fake-tunnel.js
 * connects to the control API's instance.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { EC2Client, TerminateInstancesCommand } from '@aws-sdk/client-ec2';
import { tagKeys } from '@skep/contract';
import { until } from '../chaos/waiting.ts';
import { productImage } from '../containers/image.ts';
import { startAccount } from './account.ts';
import { CONTROL_PORT, pushImage } from './deployment.ts';
import type { Instances } from './front/instances.ts';
import { GROUP_TAG } from './front/scaling-groups.ts';
import { buildInstanceImage } from './instance/image.ts';
import { openSession } from './session.ts';
import { installFakeTunnel } from './tunnel-programs.ts';

export interface EmulatedUser {
  /** The command line's state directory. */
  readonly state: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The `--context` arguments that `skep aws deploy` needs for this account. */
  readonly context: readonly string[];
  readonly verification: Instances['verification'];
  /** Runs `cdk bootstrap`. */
  bootstrap(): Promise<void>;
  /** Ids of the nodes' instances that are not terminated. */
  machines(): string[];
  /** Terminates the control API's instance, and waits until it is gone. */
  terminateControlApi(): Promise<void>;
  /** Stops the account and returns the Docker resources that leaked. */
  stop(): Promise<readonly string[]>;
}

const execute = promisify(execFile);
const root = join(import.meta.dirname, '../..');
const SERVING_MS = 180_000;

export async function emulatedUser(): Promise<EmulatedUser> {
  const image = productImage();
  const account = await startAccount({
    instanceImage: buildInstanceImage(image),
    build: (environment, registry) => pushImage(image, environment, registry),
  });
  const directory = mkdtempSync(join(tmpdir(), 'skep-user-'));
  const living = () => account.front.instances.all().filter(({ state }) => state !== 'terminated');
  const tagged = (key: string) =>
    living().filter(({ launch }) => launch.instanceTags.some(({ Key }) => Key === key));
  const session = await openSession({ address: () => tagged(GROUP_TAG)[0]?.address, port: CONTROL_PORT });
  const state = join(directory, 'state');
  const environment = {
    ...account.environment,
    // Instances receive presigned S3 URLs, so they must be able to reach this endpoint.
    AWS_ENDPOINT_URL_S3: account.urlForInstances,
    HOME: directory,
    PATH: `${installFakeTunnel(join(directory, 'bin'))}:${process.env.PATH}`,
    TUNNEL_TARGET: `127.0.0.1:${session.port}`,
    TUNNEL_LOG: join(directory, 'tunnels'),
  };
  return {
    state,
    environment,
    context: [
      `architecture=x86_64`,
      `amiParameter=${account.amiParameter}`,
      `cidr=${account.vpcCidr}`,
    ].flatMap((each) => ['--context', each]),
    verification: account.front.instances.verification,
    async bootstrap() {
      const output = ['--output', join(directory, 'assembly')];
      const cdk = join(root, 'node_modules/aws-cdk/bin/cdk');
      await execute(process.execPath, [cdk, 'bootstrap', account.cdkEnvironment, ...output], {
        cwd: root,
        env: { ...process.env, ...environment, CI: '1' },
      });
    },
    machines: () => tagged(tagKeys.token).map(({ instanceId }) => instanceId),
    async terminateControlApi() {
      const { instanceId } = tagged(GROUP_TAG)[0]!;
      const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
      const ec2 = new EC2Client({
        endpoint: account.environment.AWS_ENDPOINT_URL,
        region: account.region,
        credentials,
      });
      await ec2.send(new TerminateInstancesCommand({ InstanceIds: [instanceId] }));
      await until('the instance to end', () => !living().some((each) => each.instanceId === instanceId), {
        timeoutMs: SERVING_MS,
      });
    },
    async stop() {
      await session.close();
      rmSync(directory, { recursive: true, force: true });
      return account.stop();
    },
  };
}
