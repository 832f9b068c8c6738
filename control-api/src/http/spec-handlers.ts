/** The handlers that take a spec, and create or change its cluster. */
import {
  architectureRefusal,
  buildsRefusal,
  type ClusterSpec,
  clusterRefusal,
  describeMissingImage,
  groupsWithDisks,
  imagesOf,
  instanceTypesOf,
  missingFiles,
  type Ownership,
  planCreation,
  resolveGroups,
  rulesOf,
  runnerSettingsOf,
  runSettingsRefusal,
} from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import { allocate } from '../clusters/allocate.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { gone } from '../clusters/clusters.ts';
import { decideCreateCluster, plannedSlots } from '../decisions/cluster-creation.ts';
import { ProblemError } from '../decisions/problem-error.ts';
import { updateView } from '../decisions/updates/update-row.ts';
import { badRequest } from '../seedbox/sources.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';
import { requirePacks } from './pack-handlers.ts';
import { clusterView } from './views.ts';

export function createSpecHandlers(
  components: HandlerComponents,
): Pick<Handlers, 'createCluster' | 'applySpec'> {
  const { host, launcher, clusters, liveness, updates, packs, secrets } = components;
  const viewOf = (record: ClusterRecord) => clusterView(record, liveness, clusters.now());

  /** Rejects with ProblemError if this control API cannot run the spec. */
  async function check(spec: ClusterSpec, { owner, run }: Ownership): Promise<void> {
    if (components.seedbox !== undefined) {
      const detail = 'This server belongs to `skep ui` and runs no clusters. Start one with `skep up`.';
      throw new ProblemError({ code: 'clusters-not-possible', detail });
    }
    if (run !== undefined && owner !== 'run')
      throw badRequest('Only the cluster of a run has the field `run`. Remove it.');
    const refusal =
      clusterRefusal(spec, launcher.abilities) ?? runSettingsRefusal(run ?? {}, spec, launcher.abilities);
    if (refusal !== undefined) throw badRequest(refusal);
    const base = instanceTypesOf(spec).length > 0 ? await launcher.baseRevision?.() : undefined;
    const mixed = architectureRefusal(spec, base?.instanceTypes?.[0]);
    if (mixed !== undefined) throw badRequest(mixed);
    for (const image of [...imagesOf(spec), ...Object.values(run?.upgradeImages ?? {}).flat()]) {
      if ((await launcher.hasImage?.(image)) === false) throw badRequest(describeMissingImage(image));
    }
    const groups = Object.values(spec.groups ?? {});
    const missing = missingFiles(spec, spec.packs) ?? buildsRefusal(groups, spec.builds, launcher.abilities);
    if (missing !== undefined) throw badRequest(missing);
    const hasDisks = rulesOf({ owner }).hasDisks && groupsWithDisks(spec).length > 0;
    const noDisks = hasDisks && (await launcher.diskRefusal?.(spec));
    if (noDisks) throw badRequest(noDisks);
  }

  async function create(spec: ClusterSpec, { owner, run }: Ownership): Promise<ClusterRecord> {
    const cluster = {
      spec,
      owner,
      run,
      ...runnerSettingsOf(spec, rulesOf({ owner, run }), launcher.abilities),
    };
    const uid = toHex(host.random.bytes(16));
    const addresses = await allocate(components, plannedSlots(cluster), cluster, uid);
    return clusters.create(spec.name, uid, decideCreateCluster(cluster, uid, addresses, clusters.now()));
  }

  const withSecrets = <T>(spec: ClusterSpec, commit: () => Promise<T>) =>
    secrets.check(spec.name, resolveGroups(spec), () => planCreation(spec).add, commit);

  return {
    async createCluster({ body: { run, ...spec }, query: { owner } }) {
      await check(spec, { owner, run });
      await requirePacks(packs, spec.packs);
      const known = clusters.byName(spec.name);
      if (known === undefined) return viewOf(await withSecrets(spec, () => create(spec, { owner, run })));
      const deleting = known.about.state === 'deleting' ? ' and is being deleted. Wait' : '. Delete it';
      throw new ProblemError({
        code: 'cluster-exists',
        detail: `Cluster ${spec.name} already exists${deleting} or choose another name.`,
      });
    },

    async applySpec({ params: { cluster: name }, query, body }) {
      const spec = { name, ...body };
      if (spec.name !== name)
        throw badRequest(
          `The path names the cluster ${name}, but the spec names ${spec.name}. Use the same name.`,
        );
      const isDryRun = query.dryRun === 'true';
      await check(spec, query);
      // A plan needs only the ids of the packs, so a client can upload them afterwards.
      if (!isDryRun) await requirePacks(packs, spec.packs);
      if (clusters.byName(name) === undefined && !query.ifVersion) {
        const plan = planCreation(spec);
        if (isDryRun) return withSecrets(spec, async () => ({ plan }));
        try {
          return { plan, cluster: viewOf(await withSecrets(spec, () => create(spec, query))) };
        } catch (error) {
          // If another request has just created the cluster, this one becomes a change.
          if (!(error instanceof ProblemError) || clusters.byName(name) === undefined) throw error;
        }
      }
      const record = clusters.byName(name);
      if (record === undefined) throw gone(name);
      const { owner, declaredAtMs, ifVersion } = query;
      const rollingUpdate = query.rollingUpdate === 'true';
      const { plan, update } = await updates.apply(record, {
        spec,
        owner,
        rollingUpdate,
        isRollback: query.isRollback === 'true',
        declaredAtMs,
        ifVersion,
        isDryRun,
      });
      return { plan, cluster: viewOf(record), update: update && updateView(update) };
    },
  };
}
