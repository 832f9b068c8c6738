import { ClusterSpec, launchLimits, runnerAbilities } from '@skep/contract';
import type { RunSize } from '@skep/experiments';
import { hasApt, installing } from '@skep/linux/computer';
import type { Context } from '../../basics/context.ts';
import { CliError } from '../../basics/failure.ts';
import { isInstalled } from '../../basics/programs.ts';
import type { AwsFlags, RunnerFlags, StackFlags } from '../interface/flags.ts';
import type { Platform } from '../interface/platform.ts';
import { type Requirement, succeeds } from '../interface/requirement.ts';
import type { RunnerOptions } from '../interface/run-options.ts';
import type { Runner } from '../interface/runner.ts';
import { remoteRuns } from '../shared/remote/remote-runner.ts';
import { AwsAccount } from './account.ts';
import { type AccountCheck, accountChecks } from './account-checks.ts';
import { deploymentSize } from './cost/deployment-size.ts';
import { resolveDeployment } from './deployment.ts';
import { DEFAULT_STACK } from './flags.ts';

/** Time to boot and to terminate EC2 instances. This is an assumption, not a measurement. */
const AWS_OVERHEAD_MS = 240_000;
const PLUGIN_PACKAGE = 'session-manager-plugin.deb';
const PLUGIN_FOLDER = `session-manager-downloads/plugin/latest/ubuntu_${process.arch === 'arm64' ? 'arm64' : '64bit'}`;

const requirements: readonly Requirement[] = [
  {
    name: 'the CDK',
    fix: isInstalled ? 'npm install aws-cdk path/to/skep-infra-*.tgz' : 'npm ci',
    check: () =>
      import('./cdk.ts')
        .then(({ findCdkApp }) => findCdkApp())
        .then(
          () => ({ state: 'ok' }),
          () => ({ state: 'missing' }),
        ),
  },
  { name: 'the AWS CLI', ...installing('awscli'), check: succeeds('command -v aws') },
  {
    name: 'the Session Manager plugin',
    ...(hasApt()
      ? {
          fix: `curl -fO https://s3.amazonaws.com/${PLUGIN_FOLDER}/${PLUGIN_PACKAGE} && sudo dpkg -i ${PLUGIN_PACKAGE}`,
        }
      : { advice: 'Follow "Install the Session Manager plugin" in the user guide of AWS Systems Manager.' }),
    check: succeeds('command -v session-manager-plugin'),
  },
];

const credentials: AccountCheck = {
  name: 'AWS credentials and a region',
  check: (account) =>
    account.identity().then(
      ({ caller, region }) => ({ state: 'ok', note: `Signed in as ${caller}, in ${region}.` }),
      (error) => {
        if (!(error instanceof CliError) || error.code === 'unreachable') throw error;
        return { state: 'missing', note: error.message };
      },
    ),
};

/** Asks AWS whether the default cluster fits into the account, and whether it would also fit with Spot or with open ports. */
function accountRequirements({ region, profile }: AwsFlags): Requirement[] {
  const needsOf = (fields: object, context = {}) => {
    const size = deploymentSize(ClusterSpec.parse({ name: 'skep', ...fields }), { region: region ?? '' });
    return { stack: DEFAULT_STACK, size, context, options: {} };
  };
  const deployments = [
    { needs: needsOf({}), onlyFor: undefined },
    { needs: needsOf({}, { spot: 'true' }), onlyFor: 'spot=true' },
    { needs: needsOf({ public: { from: [] } }), onlyFor: 'an open swarm' },
  ];
  return [credentials, ...accountChecks].flatMap((each) => {
    const deployment = deployments.find(({ needs }) => each.applies?.(needs) ?? true);
    if (deployment === undefined) return [];
    return {
      name: each.name,
      onlyFor: deployment.onlyFor,
      mayBeUnknown: each !== credentials,
      async check(env, signal) {
        const { isOffline } = await import('@skep/host/node');
        if (isOffline(env) && !env.AWS_ENDPOINT_URL?.startsWith('http://127.0.0.1:'))
          return { state: 'unknown', note: 'Skipped, because SKEP_OFFLINE is set.' };
        const account = new AwsAccount({ region, profile, signal });
        return each.check(account, deployment.needs);
      },
    };
  });
}

const askedByName: Requirement = {
  name: 'the AWS account',
  mayBeUnknown: true,
  check: async () => ({ state: 'unknown', note: 'Not checked. `skep doctor aws` asks AWS.' }),
};

export const awsRunner: Runner = {
  name: 'aws',
  nodeIs: 'an EC2 instance',
  requirements: (flags) => [...requirements, ...(flags.runner ? accountRequirements(flags) : [askedByName])],
  abilities: runnerAbilities.aws!,
  platform: platformOf,
  runs: remoteRuns(AWS_OVERHEAD_MS, launchMs, sessionOf),
  connect: sessionOf,
  async disks(context, flags) {
    const target = await resolveDeployment(context, { ...flags, stack: flags.stack ?? DEFAULT_STACK });
    const { account, stack } = target;
    await (await import('./format-1.ts')).requireMigration(target, await account.stack(stack));
    return (await import('./disks.ts')).openDisks(account, flags.stack);
  },
  reservation: async (size) => ({ cpus: (await import('./cost/run-price.ts')).vcpusOfRun(size) }),
  billing: {
    price: async (...run) => (await import('./cost/run-price.ts')).priceOfRun(...run),
    fleet: 'aws',
    async requireRoom(context, plans, jobs, flags) {
      const { deployment } = await findStack(context, flags);
      await (await import('./room.ts')).requireRoom(context, deployment, plans, jobs);
    },
  },
  demo: async (context, options) => (await import('./demo-stage.ts')).awsStage(context, options),
};

/** Peers start through EC2 Fleet, and the other nodes through RunInstances. Each call has its own limit. */
function launchMs({ nodes, peers }: RunSize): number {
  return Math.max(peers * launchLimits.ec2FleetEveryMs, (nodes - peers) * launchLimits.ec2RunEveryMs);
}

async function findStack(context: Context, flags: Partial<StackFlags>) {
  const deployment = await resolveDeployment(context, { ...flags, stack: flags.stack ?? DEFAULT_STACK });
  return { deployment, outputs: await deployment.account.outputs(deployment.stack) };
}

function platformOf(context: Context, flags: RunnerFlags & Partial<StackFlags>): Platform {
  return {
    architecture: async () => (await findStack(context, flags)).outputs.Architecture,
    async buildImage(source, architecture) {
      const { deployment, outputs } = await findStack(context, flags);
      // A stack with a prebuilt image has no CodeBuild.
      if (outputs.SourceHash === undefined) {
        const { image } = await (await import('../shared/docker-build.ts')).buildLocally(
          context,
          source,
          architecture,
        );
        return { image: await (await import('./pushed-images.ts')).pushToEcr(context, deployment, image) };
      }
      const { buildRemotely } = await import('../../api/remote-build.ts');
      const session = await sessionOf(context, { flags, note: (text) => context.output.note(text) });
      try {
        await session.start();
        return await buildRemotely(context, session.api, source, architecture);
      } finally {
        await session.end(context.interrupts.hurry);
      }
    },
  };
}

async function sessionOf(context: Context, { flags, note }: Pick<RunnerOptions, 'flags' | 'note'>) {
  const { AwsSession } = await import('./aws-session.ts');
  const { stack = DEFAULT_STACK } = flags;
  const options = { flags: { ...flags, stack }, cluster: 'run', ownStack: stack, context: {}, note };
  note(`Connecting to the control API of ${stack}.`);
  return new AwsSession(context, options);
}
