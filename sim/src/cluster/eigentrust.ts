import type { ClusterSpec } from '@skep/contract';
import { declaredGroup, membersOf, peerNames } from '@skep/contract';
import { createEigenTrust } from '@skep/node-agent';
import type { Ledger } from './ledger.ts';

/**
 * Returns a function that gives every agent the same `eigentrust` policy. It pre-trusts the last three honest
 * peers, because the first peers are usually seeds, and a seed names nobody.
 */
export function sharedEigenTrust(world: { readonly spec: ClusterSpec; readonly ledger: Ledger }) {
  let policy: ReturnType<typeof createEigenTrust> | undefined;
  return () => {
    policy ??= createEigenTrust(
      peerNames(
        membersOf(world.spec).filter(({ group }) => declaredGroup(world.spec, group)?.attack === undefined),
      )
        .slice(-3)
        .flatMap((slot) => world.ledger.addressOf(slot) ?? []),
    );
    return policy;
  };
}
