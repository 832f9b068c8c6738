/**
 * AWS may verify an account during its first launches in a region, and EC2 answers `PendingVerification` until
 * then. The control API retries the nodes, but CloudFormation does not retry the control API's Auto Scaling group.
 */
import { BEING_VERIFIED } from '@skep/contract';
import type { Clock } from '@skep/host';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { until } from '../../basics/timing.ts';
import type { AwsAccount } from './account.ts';
import { tryLaunch } from './dry-runs.ts';

const POLL_MS = 15_000;
const MAX_WAIT_MS = 900_000;

/** Resolves when EC2 no longer reports a verification. Rejects with `CliError` or `Interrupted`. */
export async function waitForVerification(
  account: AwsAccount,
  clock: Clock,
  note: (text: string) => void,
): Promise<void> {
  if (!(await isBeingVerified(account))) return;
  note(BEING_VERIFIED);
  const { signal } = account;
  const timing = { clock, signal, timeoutMs: MAX_WAIT_MS, everyMs: POLL_MS, awaited: () => 'AWS' };
  await until(timing, async () => ((await isBeingVerified(account)) ? undefined : true)).catch(() => {
    signal.throwIfAborted();
    throw new CliError(
      'account-not-ready',
      exitCodes.refused,
      'AWS is still verifying your account for this region, which can take up to four hours. Nothing was deployed. Try again when AWS confirms it by email.',
    );
  });
}

/** Tells the user once if a verification begins. Call the result to stop watching. */
export function watchVerification(
  account: AwsAccount,
  clock: Clock,
  note: (text: string) => void,
): () => void {
  let isWatching = true;
  const check = async () => {
    const isPending = await isBeingVerified(account);
    if (!isWatching) return;
    if (isPending) note(BEING_VERIFIED);
    else timer = clock.setTimer(POLL_MS, check);
  };
  let timer = clock.setTimer(POLL_MS, check);
  return () => {
    isWatching = false;
    timer.cancel();
  };
}

/** Asks with a dry run, which launches nothing. Other errors, such as a missing permission, count as no. */
async function isBeingVerified(account: AwsAccount): Promise<boolean> {
  return (await tryLaunch(account)).name === 'PendingVerification';
}
