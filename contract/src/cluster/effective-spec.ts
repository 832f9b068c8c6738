/** This file imports no schemas, which keeps zod out of the dashboard. */
import type { ClusterSpec, ClusterView } from './cluster.ts';
import { countsByRole } from './layout.ts';

/** The spec of a running cluster, with the values that its missing fields stand for. Never store it. */
export function effectiveSpec({
  spec,
  shaping,
  orphanMs,
}: Pick<ClusterView, 'spec' | 'shaping' | 'orphanMs'>): ClusterSpec {
  const { bootstrap, peer } = countsByRole(spec);
  return { ...spec, bootstrap, peers: peer, shaping, orphanMs };
}
