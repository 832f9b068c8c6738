/** Resolves the stack, region and profile from flags, the environment and the saved deployment record. */
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import type { StackFlags } from '../interface/flags.ts';
import { AwsAccount } from './account.ts';
import { recallDeployment } from './deployments.ts';

export interface TargetDeployment {
  readonly stack: string;
  readonly account: AwsAccount;
  readonly region: string;
  readonly profile: string | undefined;
}

/** Rejects with CliError if no region is known. */
export async function resolveDeployment(context: Context, flags: StackFlags): Promise<TargetDeployment> {
  const { env, interrupts } = context;
  const remembered = recallDeployment(stateDirectory(env), flags.stack);
  const profile = flags.profile ?? remembered?.profile;
  const account = new AwsAccount({
    region: flags.region ?? (env.AWS_REGION || env.AWS_DEFAULT_REGION || remembered?.region),
    profile,
    signal: interrupts.signal,
  });
  return {
    stack: flags.stack,
    account,
    region: await account.region(),
    profile,
  };
}
