/**
 * Stops a deployment or a run that an account cannot hold, and finds one that it can. The limits depend on each other: a local
 * build decides the architecture, and that decides the instance types. So the advised options must pass the same checks.
 */
import { architectureOfType } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { checkAll, checkLines, isReady } from '../interface/requirement.ts';
import type { AwsAccount } from './account.ts';
import {
  type AccountCheck,
  type AccountNeeds,
  accountChecks,
  buildCheck,
  typeChecks,
} from './account-checks.ts';
import { costSettings } from './app-context.ts';
import { deploymentDefaults } from './cost/deployment-size.ts';
import { type DeployOptions, deployCommandOf, nativeArchitecture, smallestTypes } from './deploy-options.ts';
import type { TargetDeployment } from './deployment.ts';

const CHECK_MS = 20_000;
const NEEDS_QUOTA =
  'Skep has found no instance type that fits. Use fewer nodes, or request more vCPUs and then try again.';

interface Advice {
  /** Absent if the account needs a larger quota first. */
  readonly command?: string;
  readonly lines: readonly string[];
}

/** Prints the checks. Rejects with `CliError` if one fails, but not if AWS refuses to answer it. */
export async function requireAccount(
  context: Context,
  { account, region }: TargetDeployment,
  needs: AccountNeeds,
  wanted = accountChecks,
): Promise<void> {
  const found = await runChecks(context, account, needs, wanted);
  const lacking = found.filter((each) => !isReady(each)).map(({ name }) => name);
  const lacks = ({ name }: AccountCheck) => lacking.includes(name);
  const needsOtherOptions = [buildCheck, ...typeChecks].some(lacks);
  const advice = needsOtherOptions
    ? await adviseDeployment(context, account, needs, lacks(buildCheck))
    : undefined;
  // The advice replaces the commands of single checks, which could contradict it.
  const isCured = (name: string) => advice !== undefined && typeChecks.some((each) => each.name === name);
  const checks = found.map(({ fix, ...check }) => (fix && !isCured(check.name) ? { ...check, fix } : check));
  for (const line of checkLines(checks)) context.output.note(line);
  if (lacking.length === 0) {
    if (checks.some(({ state }) => state === 'unknown'))
      context.output.note('Skep could not check what is marked "unknown", and goes on without it.');
    return;
  }
  for (const line of advice?.lines ?? []) context.output.note(line);
  throw new CliError(
    'account-not-ready',
    exitCodes.refused,
    `In ${region}, the account lacks ${new Intl.ListFormat('en').format(lacking)}. Nothing was started. Follow the advice above.`,
    { details: { checks, command: advice?.command } },
  );
}

function runChecks(
  context: Context,
  account: AwsAccount,
  needs: AccountNeeds,
  wanted: readonly AccountCheck[],
) {
  const requirements = wanted
    .filter(({ applies }) => applies?.(needs) ?? true)
    .map(({ name, onlyFor, check }) => ({
      name,
      onlyFor: onlyFor?.(needs),
      mayBeUnknown: true,
      check: () => check(account, needs),
    }));
  return checkAll(context, requirements, CHECK_MS);
}

/** Finds the deployment that fits the account with the fewest changes, or else the quota for one. Undefined if neither helps. */
export async function adviseDeployment(
  context: Context,
  account: AwsAccount,
  needs: AccountNeeds,
  lacksCodeBuild: boolean,
): Promise<Advice | undefined> {
  let request: Advice | undefined;
  for (const options of alternatives(needs, lacksCodeBuild)) {
    const checks = await runChecks(context, account, withOptions(needs, options), typeChecks);
    const failed = checks.filter((each) => !isReady(each));
    if (failed.length === 0) {
      const command = deployCommandOf(options);
      const lines = [describeChanges(needs.options, options), `Run: ${command}`];
      return { command, lines: needs.nextStep ? [...lines, needs.nextStep] : lines };
    }
    if (failed.every(({ fix }) => fix !== undefined))
      request ??= { lines: [NEEDS_QUOTA, ...failed.map(({ fix }) => `Run: ${fix}`)] };
  }
  return request;
}

/** The options to try, beginning with the user's own instance types. */
function alternatives({ options, placement, size }: AccountNeeds, lacksCodeBuild: boolean): DeployOptions[] {
  // The outputs of a stack do not show the spec of its cluster, and each deployment must repeat that.
  const isRun = size.controlInstanceType === undefined;
  if (isRun && options.context?.cluster !== 'false') return [];

  const localBuild = options.localBuild || lacksCodeBuild;
  const specTypes = [placement, ...size.nodes].flatMap((each) => each?.instanceTypes ?? []);
  const givenTypes = [options.instanceType ?? [], options.controlInstanceType ?? []].flat();
  // Earlier advice may have named the smallest type. That is no reason to build with emulation.
  const chosenTypes = givenTypes.filter((type) => !smallestTypes[architectureOfType(type)].includes(type));
  const [ofTypes] = [...specTypes, ...chosenTypes].map(architectureOfType);
  const usual = localBuild ? nativeArchitecture : deploymentDefaults.architecture;
  const { architecture } = costSettings({ architecture: ofTypes ?? usual, ...options.context });
  const base = { ...options, localBuild, context: { ...options.context, architecture } };

  const hasArchitecture = (type: string) => architectureOfType(type) === architecture;
  if (!specTypes.every(hasArchitecture)) return [];
  const withOtherTypes = [deploymentDefaults.instanceTypes[architecture], ...smallestTypes[architecture]].map(
    (type) =>
      placement?.instanceTypes
        ? { ...base, controlInstanceType: type }
        : { ...base, instanceType: type, controlInstanceType: undefined },
  );
  return !isRun && givenTypes.every(hasArchitecture) ? [base, ...withOtherTypes] : withOtherTypes;
}

/** The needs of the same nodes and their control API, after a deployment with these options. */
function withOptions(needs: AccountNeeds, options: DeployOptions): AccountNeeds {
  const context = { ...needs.context, ...options.context };
  const usual = deploymentDefaults.instanceTypes[costSettings(context).architecture];
  const { instanceType = usual, controlInstanceType = instanceType } = options;
  const nodeType = needs.placement?.instanceTypes?.[0] ?? instanceType;
  const nodes = needs.size.nodes.map((each) => ({
    ...each,
    instanceType: each.instanceTypes?.[0] ?? nodeType,
  }));
  return { ...needs, context, options, size: { ...needs.size, nodes, controlInstanceType } };
}

function describeChanges(before: DeployOptions, after: DeployOptions): string {
  const sentences = ['The following deployment fits the account.'];
  const { architecture } = after.context!;
  if (after.localBuild && !before.localBuild) {
    sentences.push(`Your Docker engine builds the images, for ${architecture}.`);
    if (architecture !== nativeArchitecture)
      sentences.push('It needs BuildKit and QEMU for that (on Debian, docker-buildx and qemu-user-static).');
  }
  const type = after.controlInstanceType ?? after.instanceType;
  if (type !== (before.controlInstanceType ?? before.instanceType))
    sentences.push(`It uses the instance type ${type}.`);
  return sentences.join(' ');
}
