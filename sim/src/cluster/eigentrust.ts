import { type ClusterSpec, countAttackers } from '@skep/contract';
import { createEigenTrust } from '@skep/node-agent';
import type { Ledger } from './ledger.ts';

/**
 * Returns a function that gives every agent the same `eigentrust` policy. It pre-trusts the last three honest
 * peers, because the first peers are usually seeds, and a seed names nobody.
 */
export function sharedEigenTrust(world: { readonly spec: ClusterSpec; readonly ledger: Ledger }) {
  let policy: ReturnType<typeof createEigenTrust> | undefined;
  return () => {
    const last = world.spec.peers - countAttackers(world.spec);
    policy ??= createEigenTrust(
      [last - 2, last - 1, last].flatMap(
        (ordinal) => world.ledger.slots.get(`peer-${ordinal}`)?.addresses.listen ?? [],
      ),
    );
    return policy;
  };
}
