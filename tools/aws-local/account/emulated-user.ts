/**
 * The environment of a CLI user with an emulated account. Instances are containers, and fake-tunnel.js
 * connects to them.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { IAMClient, ListRolesCommand } from '@aws-sdk/client-iam';
import { tagKeys } from '@skep/contract';
import { type Flavor, productImage } from '../../../test/containers/image.ts';
import { type Account, startAccount } from './account.ts';
import { runBuildspec } from './buildspec-runner.ts';
import type { Instance } from './front/instances.ts';
import { GROUP_TAG } from './front/scaling-groups.ts';
import { buildInstanceImage } from './instance/image.ts';
import { openSession, serveSessions } from './session.ts';
import { buildSkepImage, type Program } from './skep-build.ts';
import { installFakeTunnel } from './tunnel-programs.ts';

export interface EmulatedUser {
  readonly account: Account;
  /** The command line's state directory. */
  readonly state: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The `--set` arguments that `skep aws deploy` needs for this account. */
  readonly settings: readonly string[];
  /** The same as `--context` arguments, for `cdk`. */
  readonly context: readonly string[];
  /** Local URL of the control API. It keeps working when the instance is replaced. */
  readonly controlUrl: string;
  /** The services that have a service-linked role now, and those that had one at the start of each build of Skep's image. */
  serviceLinkedRoles(): Promise<{ now: string[]; atBuilds: string[][] }>;
  /** Makes this program crash in the next image of Skep. Returns the arguments with which `skep aws deploy` builds one. */
  breakNextImage(program: Program): string[];
  /** Runs `cdk bootstrap`. */
  bootstrap(): Promise<void>;
  /** Ids of the nodes' instances that are not terminated. */
  machines(): string[];
  /** The control API's instance, unless it is terminated. */
  controlInstance(): Instance | undefined;
  /** Stops the account and returns the Docker resources that leaked. */
  stop(): Promise<readonly string[]>;
}

const execute = promisify(execFile);
const root = join(import.meta.dirname, '../../..');
/** The control API's loopback port on its instance. */
const CONTROL_PORT = 7701;

/** CodeBuild builds Skep's image in the given flavor, and ignores the base image that the deployment names. */
export async function emulatedUser(flavor: Flavor = 'plain'): Promise<EmulatedUser> {
  const stopping = new AbortController();
  const atBuilds: string[][] = [];
  const toBreak: Program[] = [];
  const account: Account = await startAccount({
    instanceImage: await buildInstanceImage(productImage(flavor)),
    build: async (job) => {
      const isForGroup = 'SKEP_PACKS' in job.environment;
      if (isForGroup) return runBuildspec(job, account.environment);
      atBuilds.push(await linkedServices(account));
      await buildSkepImage(job, account.environment, flavor, toBreak.shift());
    },
    onError: (message) => {
      if (!stopping.signal.aborted) console.error(message);
    },
  });
  const directory = mkdtempSync(join(tmpdir(), 'skep-user-'));
  const living = () => account.front.instances.all().filter(({ state }) => state !== 'terminated');
  const tagged = (key: string) =>
    living().filter(({ launch }) => launch.instanceTags.some(({ Key }) => Key === key));
  const controlInstance = () => tagged(GROUP_TAG)[0];
  const bytesPerSecond = () => account.front.instances.limits.tunnelBytesPerSecond;
  const session = await openSession({
    address: () => controlInstance()?.address,
    port: CONTROL_PORT,
    bytesPerSecond,
  });
  const sessions = await serveSessions(
    (id) => living().find(({ instanceId }) => instanceId === id)?.address,
    bytesPerSecond,
  );
  const state = join(directory, 'state');
  const environment = {
    ...account.environment,
    // Instances receive presigned S3 URLs, so they must be able to reach this endpoint.
    AWS_ENDPOINT_URL_S3: account.urlForInstances,
    HOME: directory,
    CDK_DOCKER: join(import.meta.dirname, '../bin/docker'),
    PATH: `${installFakeTunnel(join(directory, 'bin'))}:${process.env.PATH}`,
    TUNNEL_SESSIONS: `http://127.0.0.1:${sessions.port}`,
    TUNNEL_LOG: join(directory, 'tunnels'),
  };
  const values = [`amiParameter=${account.amiParameter}`, `cidr=${account.vpcCidr}`];
  return {
    account,
    state,
    environment,
    settings: values.flatMap((each) => ['--set', each]),
    context: values.flatMap((each) => ['--context', each]),
    controlUrl: `http://127.0.0.1:${session.port}`,
    serviceLinkedRoles: async () => ({ now: await linkedServices(account), atBuilds }),
    breakNextImage(program) {
      toBreak.push(program);
      return ['--set', `baseImage=broken-${program}`];
    },
    async bootstrap() {
      const output = ['--output', join(directory, 'assembly')];
      const cdk = join(root, 'node_modules/aws-cdk/bin/cdk');
      await execute(process.execPath, [cdk, 'bootstrap', account.cdkEnvironment, ...output], {
        cwd: root,
        env: { ...process.env, ...environment, CI: '1' },
      });
    },
    machines: () => tagged(tagKeys.token).map(({ instanceId }) => instanceId),
    controlInstance,
    async stop() {
      stopping.abort();
      await Promise.all([session.close(), sessions.close()]);
      rmSync(directory, { recursive: true, force: true });
      return account.stop();
    },
  };
}

async function linkedServices(account: Account): Promise<string[]> {
  const { Roles = [] } = await new IAMClient(clientOf({ account })).send(new ListRolesCommand({}));
  return Roles.flatMap(({ Path = '' }) => /^\/aws-service-role\/(.+)\/$/.exec(Path)?.[1] ?? []);
}

export function clientOf({ account }: Pick<EmulatedUser, 'account'>) {
  return {
    endpoint: account.environment.AWS_ENDPOINT_URL!,
    region: account.region,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    // Disable the timeout, because a Lambda function may run for many minutes.
    requestHandler: { requestTimeout: 0 },
  };
}
