/** Creates the runner for the control API's machines from environment variables. */

import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { type ApiClient, NodeSubnet } from '@skep/contract';
import type { ImageBuilder, Launcher, SecretStore } from '@skep/control-api';
import type { DockerLauncherOptions } from '@skep/control-api/launchers/docker';
import { ProcessLauncher } from '@skep/control-api/launchers/process';
import type { AdoptDisks } from '@skep/control-api/migrations';
import { adoptProcessDisks } from '@skep/control-api/migrations/format-1/process-disks';
import { formatAddress, type Host } from '@skep/host';
import { version } from '@skep/host/version';
import * as z from 'zod';
import { builtFile } from './built-file.ts';
import { addressIn, type Environment, jsonIn, required, stateDirectoryIn } from './environment.ts';
import { localSecretStore } from './local-secrets.ts';
import type { Installation } from './old-clusters.ts';
import { secretFile } from './state-files.ts';

export interface Runner {
  readonly launcher: Launcher & { close(): void };
  /** Absent if the runner has no disks, or if the control API may not change them. */
  readonly adoptDisks?: AdoptDisks;
  /** Absent if the runner cannot build the images of groups. */
  readonly imageBuilder?: ImageBuilder | undefined;
  /** Absent if the runner runs no programs. */
  readonly secretStore?: SecretStore;
  /** Set if the platform keeps the admin's token, and mounts it as a file that cannot be written. */
  readonly adminSecret?: { readonly remedy: string; write(token: string): Promise<void> };
  /** True if the nodes may have another architecture than the control API. */
  readonly mixesArchitectures?: boolean;
  /** Overrides the join timeout for machines that start more slowly than processes or containers. */
  readonly joinTimeoutMs?: number;
  /** See `ControlApiOptions`. */
  readonly downloadMs?: number;
  /** See `ExperimentOptions.slowMachines`. */
  readonly slowMachines?: boolean;
  /** Implemented if the state can outlive an installation. Call `start` first. */
  installation?(): Installation;
  /**
   * Call this after the server is listening and before the control API starts. Rejects if a prerequisite is
   * missing.
   */
  start(): Promise<void>;
  /** Keeps the cluster in sync with a runner that determines its size, such as Compose. */
  follow?(client: ApiClient): { stop(): void };
}

/** Allows time to boot and to pull the image while a thousand other instances do the same. */
const INSTANCE_JOIN_MS = 300_000;
/** As `PULL_SECONDS` in skep-images.py, so that a new instance can pull each image that an update can. */
const INSTANCE_DOWNLOAD_MS = 600_000;
/** The size of the random ID that labels this control API's containers. */
const OWNER_BYTES = 8;

export interface RunnerOptions {
  readonly env: Environment;
  /** Undefined if machines reach the control API through a configured URL. */
  readonly serveAt: DockerLauncherOptions['serveAt'];
  readonly onError: (message: string) => void;
}

/** Creates the runner that SKEP_RUNNER selects. Rejects if an environment variable is invalid. */
export async function createRunner(host: Host, options: RunnerOptions): Promise<Runner> {
  const runner = options.env.SKEP_RUNNER ?? 'process';
  if (runner === 'process') return processRunner(host, options);
  if (runner === 'docker') return dockerRunner(host, options);
  if (runner === 'compose') return composeRunner(host, options);
  if (runner === 'kubernetes') return kubernetesRunner(host, options);
  if (runner === 'aws') return awsRunner(host, options);
  throw new Error(`SKEP_RUNNER is ${runner}: set it to process, docker, compose, kubernetes or aws`);
}

const localSecrets = (env: Environment) =>
  localSecretStore([stateDirectoryIn(env), env.SKEP_ADMIN_TOKEN_FILE ?? []].flat());

function processRunner(host: Host, { env }: RunnerOptions): Runner {
  const directory = stateDirectoryIn(env);
  const launcher = new ProcessLauncher(
    { host },
    {
      directory: join(directory, 'machines'),
      agentProgram: builtFile('agent.cjs'),
      ...(env.SKEP_FIRST_NODE && { firstNode: addressIn(env, 'SKEP_FIRST_NODE', { host: '', port: 0 }) }),
      ...(env.SKEP_EPHEMERAL_ROOT ? { ephemeralRoot: env.SKEP_EPHEMERAL_ROOT } : {}),
      environment: {
        PATH: env.PATH,
        HOME: env.HOME,
        TMPDIR: env.TMPDIR,
        LANG: env.LANG,
        NODE_COMPILE_CACHE: env.NODE_COMPILE_CACHE,
        SKEP_OFFLINE: env.SKEP_OFFLINE,
      },
    },
  );
  const adoptDisks = adoptProcessDisks(join(directory, 'machines'));
  return { launcher, adoptDisks, secretStore: localSecrets(env), start: async () => undefined };
}

async function dockerRunner(host: Host, options: RunnerOptions): Promise<Runner> {
  const { env, serveAt } = options;
  const [{ DockerLauncher }, { DockerEngine }, { adoptDockerDisks }] = await Promise.all([
    import('@skep/control-api/launchers/docker'),
    import('@skep/control-api/launchers/docker-engine'),
    import('@skep/control-api/migrations/format-1/docker-disks'),
  ]);
  const engine = new DockerEngine();
  const owner =
    env.SKEP_DOCKER_OWNER ??
    secretFile(
      host,
      join(stateDirectoryIn(env), 'docker-owner'),
      'Skep no longer finds its containers and disks. They have its value in the label skep.control-api',
      OWNER_BYTES,
    );
  const image = env.SKEP_IMAGE ?? `skep:${version}`;
  const launcher = new DockerLauncher(
    { host, engine },
    {
      owner,
      image,
      environment: env.SKEP_OFFLINE === undefined ? [] : [`SKEP_OFFLINE=${env.SKEP_OFFLINE}`],
      content: env.SKEP_CONTENT === undefined ? [] : jsonIn(env, 'SKEP_CONTENT', z.array(z.string().min(1))),
      ownRanges,
      ...(serveAt === undefined ? {} : { serveAt }),
    },
  );
  const adoptDisks = adoptDockerDisks({ clock: host.clock, engine }, { owner, image });
  return { launcher, adoptDisks, secretStore: localSecrets(env), start: () => launcher.start() };
}

async function composeRunner(host: Host, { env, onError }: RunnerOptions): Promise<Runner> {
  const [{ ComposeLauncher }, { DockerEngine }, { ComposeFollower }] = await Promise.all([
    import('@skep/control-api/launchers/compose'),
    import('@skep/control-api/launchers/docker-engine'),
    import('@skep/control-api/launchers/compose-follower'),
  ]);
  const engine = new DockerEngine();
  // A container's hostname is its ID.
  const self = await engine.find(hostname());
  const project = self?.labels['com.docker.compose.project'];
  if (project === undefined) {
    throw new Error(
      'SKEP_RUNNER is compose, but this process is not in a Compose container: start it with docker compose up',
    );
  }
  const launcher = new ComposeLauncher(
    { host, engine },
    { project, directory: join(stateDirectoryIn(env), 'machines') },
  );
  return {
    launcher,
    start: () => launcher.start(),
    follow(client) {
      const follower = new ComposeFollower(
        { host, client, count: async (role) => (await launcher.containers(role)).length },
        {
          cluster: 'skep',
          contentRoot: '/content',
          fallbackContent: process.execPath,
          onError,
        },
      );
      follower.start();
      return follower;
    },
  };
}

async function kubernetesRunner(host: Host, { env }: RunnerOptions): Promise<Runner> {
  const { KubernetesLauncher, PodSettings } = await import('@skep/control-api/launchers/kubernetes');
  const { adoptClaims } = await import('@skep/control-api/migrations/format-1/claims');
  const Settings = z.strictObject({
    namespace: z.string(),
    release: z.string(),
    pod: PodSettings,
    scheduleTimeoutSeconds: z.number(),
    testNetwork: z.boolean(),
    oldClusters: z.enum(['refuse', 'resume', 'delete']),
  });
  const { oldClusters, ...settings } = jsonIn(env, 'SKEP_KUBERNETES', Settings);
  const port = Number(required(env, 'KUBERNETES_SERVICE_PORT'));
  const launcher = new KubernetesLauncher(
    { host },
    {
      ...settings,
      server: `https://${formatAddress({ host: required(env, 'KUBERNETES_SERVICE_HOST'), port })}`,
      credentials: '/var/run/secrets/kubernetes.io/serviceaccount',
      image: required(env, 'SKEP_IMAGE'),
      environment: env.SKEP_OFFLINE === undefined ? {} : { SKEP_OFFLINE: env.SKEP_OFFLINE },
    },
  );
  const installation = () => ({ id: launcher.installation, oldClusters });
  return {
    launcher,
    slowMachines: true,
    adoptDisks: adoptClaims(launcher.api, settings.release),
    secretStore: launcher.secretStore,
    adminSecret: {
      remedy: `put 32 new characters into the key token of the Secret ${settings.release}, and wait two minutes`,
      write: (token) => launcher.api.patch(`secrets/${settings.release}`, { data: { token: btoa(token) } }),
    },
    mixesArchitectures: true,
    installation,
    start: () => launcher.start(),
  };
}

async function awsRunner({ clock, http }: Host, { env, onError }: RunnerOptions): Promise<Runner> {
  const [{ LambdaClient }, { SQSClient }, { AwsLauncher }, { awsImageBuilder }, { awsSecretStore }] =
    await Promise.all([
      import('@aws-sdk/client-lambda'),
      import('@aws-sdk/client-sqs'),
      import('@skep/control-api/launchers/aws'),
      import('@skep/control-api/launchers/aws-image-builder'),
      import('@skep/control-api/launchers/aws-secret-store'),
    ]);
  const { existsInRegistry, resolveInRegistry } = await import('@skep/control-api/launchers/aws-registries');
  const lambda = new LambdaClient();
  const launcher = new AwsLauncher(
    {
      clock,
      lambda,
      sqs: new SQSClient(),
      resolveImage: (image) => resolveInRegistry(http, image),
      imageExists: (image) => existsInRegistry(http, image),
    },
    {
      deployFunction: required(env, 'SKEP_DEPLOY_FUNCTION'),
      teardownFunction: required(env, 'SKEP_TEARDOWN_FUNCTION'),
      eventsQueue: required(env, 'SKEP_EVENTS_QUEUE'),
      subnets: jsonIn(env, 'SKEP_SUBNETS', z.array(NodeSubnet).min(1)),
      peerSubnets: jsonIn(env, 'SKEP_PEER_SUBNETS', z.array(NodeSubnet).min(1)),
      onError,
    },
  );
  const imageBuilder = env.SKEP_BUILD_FUNCTION ? awsImageBuilder(lambda, env.SKEP_BUILD_FUNCTION) : undefined;
  return {
    launcher,
    imageBuilder,
    secretStore: awsSecretStore(clock, [env.SKEP_ADMIN_SECRET ?? [], env.SKEP_IDENTITY_SECRET ?? []].flat()),
    joinTimeoutMs: INSTANCE_JOIN_MS,
    downloadMs: INSTANCE_DOWNLOAD_MS,
    slowMachines: true,
    start: async () => undefined,
  };
}

/** Returns the IPv4 ranges of this computer's network interfaces. */
function ownRanges(): string[] {
  return Object.values(networkInterfaces()).flatMap((addresses) =>
    (addresses ?? []).flatMap(({ family, cidr }) => (family === 'IPv4' && cidr !== null ? [cidr] : [])),
  );
}
