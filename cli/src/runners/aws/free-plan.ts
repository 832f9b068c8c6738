/** AWS's Free plan, which an account may have if it was opened since July 2025. It allows only a few instance types. */
import type { AwsAccount } from './account.ts';

/** https://github.com/aws/karpenter-provider-aws/issues/9004 */
export const freePlanTypes: readonly string[] = [
  't3.micro',
  't3.small',
  't4g.micro',
  't4g.small',
  'c7i-flex.large',
  'm7i-flex.large',
];

/** Rejects with `CliError` if AWS does not answer, or if the user may not read the plan. */
export async function isOnFreePlan(account: AwsAccount): Promise<boolean> {
  const { FreeTierClient, GetAccountPlanStateCommand } = await import('@aws-sdk/client-freetier');
  const client = new FreeTierClient(account.settings);
  return account.ask(async (abortSignal) => {
    try {
      const { accountPlanType } = await client.send(new GetAccountPlanStateCommand({}), { abortSignal });
      return accountPlanType === 'FREE';
    } catch (error) {
      // An older account has no plan.
      if ((error as Error).name === 'ResourceNotFoundException') return false;
      throw error;
    }
  });
}
