/** The command line of `npm run aws:acceptance`. */
import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import { messageOf } from '@skep/contract/unknown-values';
import { AwsAccount } from 'skep/runners/aws/account';
import { offeringsOf } from 'skep/runners/aws/account-checks';
import { deploymentDefaults } from 'skep/runners/aws/cost/deployment-size';
import { nativeArchitecture, smallestTypes } from 'skep/runners/aws/deploy-options';
import { isOnFreePlan } from 'skep/runners/aws/free-plan';

const USAGE = `Usage: npm run aws:acceptance -- [options]

Deploys two stacks, one after the other, and destroys each. The part "ring" tests Skep's own nodes, functions and runs.
The part "store" deploys etcd with the previous release, upgrades Skep, grows etcd and gives it a role. It needs Docker.

  --only PART                       run only "ring" or only "store"
  --region REGION, --profile NAME   select the account
  --stack NAME                      name of the new stack (default: SkepAcceptance- and a random suffix).
                                    The store's stack is NAME-store
  --set KEY=VALUE                   option for skep aws deploy; repeatable
  --instance-type TYPE              default: a type with one vCPU that the region offers.
                                    On AWS's Free plan: t3.small, or t4g.small for arm64
  --local-build                     build all images with your Docker engine, for an account without CodeBuild
  --base-image IMAGE                Debian with Node 24, for the programs that it builds (default: from ECR Public)
  --via COMMAND                     starts the check of the public addresses, such as "outside" in the emulator
  --report FILE                     default: aws-acceptance.md
  --pause                           wait for Enter before destroying a stack
  --yes                             do not ask for confirmation`;

const PLAN_MS = 20_000;

export const { values: flags } = parseArgs({
  options: {
    only: { type: 'string' },
    region: { type: 'string' },
    profile: { type: 'string' },
    stack: { type: 'string', default: `SkepAcceptance-${randomBytes(3).toString('hex')}` },
    set: { type: 'string', multiple: true, default: [] },
    'instance-type': { type: 'string' },
    'base-image': { type: 'string', default: 'public.ecr.aws/docker/library/node:24-slim' },
    report: { type: 'string', default: 'aws-acceptance.md' },
    via: { type: 'string' },
    'local-build': { type: 'boolean' },
    pause: { type: 'boolean' },
    yes: { type: 'boolean' },
    help: { type: 'boolean' },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit();
}
if (![undefined, 'ring', 'store'].includes(flags.only)) {
  console.error(`There is no part ${flags.only}. Choose --only ring or --only store.`);
  process.exit(2);
}

const { region, profile } = flags;
export const isLocalBuild = flags['local-build'] === true;
if (isLocalBuild && !flags.set.some((each) => each.startsWith('architecture=')))
  flags.set.push(`architecture=${nativeArchitecture}`);
export const architecture = flags.set.includes('architecture=arm64') ? 'arm64' : 'x86_64';

export const option = (name: string, value: string | undefined): string[] =>
  value === undefined ? [] : [`--${name}`, value];

/** The type of all instances, also of those of the study. */
export const instanceType = flags['instance-type'] ?? (await defaultInstanceType());

async function defaultInstanceType(): Promise<string> {
  const asked = new AwsAccount({ region, profile, signal: AbortSignal.timeout(PLAN_MS) });
  const isFree = await isOnFreePlan(asked).catch((error) => {
    console.log(
      `Warning: the account's plan is unknown, so this script assumes a paid plan. ${messageOf(error)}`,
    );
    return false;
  });
  if (isFree) return deploymentDefaults.instanceTypes[architecture];
  // Four instances with one vCPU each fit the 5 vCPUs of a new account.
  const types = smallestTypes[architecture];
  const { listed, offered } = await offeringsOf(asked, types).catch(() => ({
    listed: [],
    offered: new Set(),
  }));
  const zones = listed.slice(0, deploymentDefaults.zones);
  return types.find((type) => zones.every((zone) => offered.has(`${type} in ${zone}`))) ?? types[0]!;
}
