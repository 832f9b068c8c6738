/** Teardown's side of the protocol in `launches/agreement.ts`. */
import type { Clock } from '@skep/host';
import { type Instance, isTerminated } from '../ec2/instances.ts';
import { ended, isProvenGone, type LaunchAgreements, type VersionedRow } from '../launches/agreement.ts';

/** Blocks new launch calls for a token. Idempotent. */
export async function endLaunch(agreements: LaunchAgreements, key: string): Promise<VersionedRow> {
  for (;;) {
    const current = await agreements.read(key);
    const row = ended(current?.row);
    if (current?.row.state === row.state) return current;
    const version = current?.version ?? 0;
    if (await agreements.change(key, version, row)) return { row, version: version + 1 };
  }
}

/**
 * Sets the launch row to `gone` and returns true if `isProvenGone` holds. `seen` holds the token's instances,
 * which the caller must list after reading the row.
 */
export async function concludeLaunch(
  { agreements, clock }: { agreements: LaunchAgreements; clock: Clock },
  key: string,
  { row, version }: VersionedRow,
  seen: readonly Instance[],
): Promise<boolean> {
  const instances = seen.map((instance) => ({ terminated: isTerminated(instance) }));
  if (!isProvenGone(row, instances, clock.wallTime())) return false;
  if (row.state !== 'ending') return true;
  const instanceId = row.instanceId ?? seen[0]?.instanceId;
  const gone = { state: 'gone', ...(instanceId === undefined ? {} : { instanceId }) } as const;
  // This conflicts if deploy has just recorded an instance. The next pass then checks again.
  return agreements.change(key, version, gone);
}
