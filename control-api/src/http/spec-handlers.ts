/** The handlers that take a spec, and create or change its cluster. */

import {
  architectureRefusal,
  buildsRefusal,
  type ClusterPlan,
  type ClusterSpec,
  type Consent,
  clusterRefusal,
  currentDisks,
  describeMissingImage,
  type Endpoints,
  groupsWithDisks,
  hasPrograms,
  iamRoleRefusal,
  imagesOf,
  instanceTypesOf,
  missingFiles,
  type Ownership,
  planCreation,
  publicRefusal,
  resolveGroups,
  rulesOf,
  runnerSettingsOf,
  runSettingsRefusal,
  withDiskPlan,
  zoneCountRefusal,
} from '@skep/contract';
import { toHex } from '@skep/host/bytes';
import { allocate } from '../clusters/allocate.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { gone } from '../clusters/clusters.ts';
import { firstPins } from '../decisions/nodes/image-pins.ts';
import { decideCreateCluster, plannedSlots } from '../decisions/requests/cluster-creation.ts';
import { updateView } from '../decisions/scheduler/update-row.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { resolveImages } from '../healing/images.ts';
import { badRequest } from '../seedbox/sources.ts';
import type { Call, HandlerComponents, Handlers } from './handler-types.ts';
import { requirePacks } from './pack-handlers.ts';
import { clusterView } from './views.ts';

type DiskQuery = Call<Endpoints['createCluster']>['query'];

export function createSpecHandlers(
  components: HandlerComponents,
): Pick<Handlers, 'createCluster' | 'applySpec'> {
  const { host, launcher, clusters, disks, liveness, updates, packs, secrets } = components;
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
      clusterRefusal(spec, launcher.abilities) ??
      publicRefusal(spec, rulesOf({ owner, run }), launcher.abilities) ??
      iamRoleRefusal(spec, rulesOf({ owner, run })) ??
      zoneCountRefusal(spec.placement, launcher.zones) ??
      runSettingsRefusal(run ?? {}, spec, launcher.abilities);
    if (refusal !== undefined) throw badRequest(refusal);
    const base = instanceTypesOf(spec).length > 0 ? await launcher.baseRevision?.() : undefined;
    const mixed = architectureRefusal(spec, base?.instanceTypes?.[0]);
    if (mixed !== undefined) throw badRequest(mixed);
    for (const image of imagesOf(spec)) {
      if ((await launcher.hasImage?.(image)) === false) throw badRequest(describeMissingImage(image));
    }
    const groups = Object.values(spec.groups ?? {});
    await checkServiceAccounts(groups.flatMap(({ serviceAccount }) => serviceAccount ?? []));
    const missing = missingFiles(spec, spec.packs) ?? buildsRefusal(groups, spec.builds, launcher.abilities);
    if (missing !== undefined) throw badRequest(missing);
    const hasDisks = rulesOf({ owner, run }).hasDisks && groupsWithDisks(spec).length > 0;
    const noDisks = hasDisks && (await launcher.diskRefusal?.(spec));
    if (noDisks) throw badRequest(noDisks);
  }

  async function checkServiceAccounts(names: readonly string[]): Promise<void> {
    for (const name of names) {
      const refusal = await launcher.serviceAccountRefusal?.(name);
      if (refusal !== undefined) throw badRequest(refusal);
    }
  }

  /** Lists the disks only for a spec with programs, because that may be a call to AWS. The clusters of runs ignore all disks. */
  async function planDisks(
    spec: ClusterSpec,
    { add, join }: ClusterPlan,
    query: DiskQuery,
    isDryRun = false,
  ) {
    const all = rulesOf(query).hasDisks && hasPrograms(spec) ? currentDisks(await disks.list()) : [];
    const own = all.filter(({ cluster }) => cluster === spec.name);
    const accepts = (parameter: Consent) => isDryRun || query[parameter] === 'true';
    const diskPlan = disks.plan(all, { spec, add, joining: join, project: query.project }, accepts);
    const hasUnknown = own.some(({ state }) => state === 'unknown-machine');
    return { all, own, diskPlan, hasUnknown };
  }

  async function create(
    spec: ClusterSpec,
    query: DiskQuery & { searchPath?: string | undefined },
    run?: Ownership['run'],
  ) {
    const { owner, project, searchPath } = query;
    if (rulesOf({ owner, run }).deletesDisks && (await disks.list(spec.name)).length > 0)
      throw badRequest(
        `There are disks of a cluster ${spec.name}, which this run would delete. Choose another name.`,
      );
    const plan = planCreation(spec, query);
    const { all, own, diskPlan, hasUnknown } = await planDisks(spec, plan, query);
    const cluster = {
      spec,
      owner,
      run,
      project,
      searchPaths: searchPath === undefined ? undefined : { 1: searchPath },
      imagePins: firstPins(await resolveImages(launcher, spec)),
      ...runnerSettingsOf(spec, rulesOf({ owner, run }), launcher.abilities),
    };
    const uid = toHex(host.random.bytes(16));
    const addresses = await allocate(components, plannedSlots(cluster, own), cluster, uid, all);
    const decision = decideCreateCluster(cluster, uid, addresses, clusters.now(), own);
    const record = await clusters.create(spec.name, uid, decision);
    if (hasUnknown) disks.takeBack(spec.name);
    return { plan: withDiskPlan(plan, diskPlan), cluster: viewOf(record) };
  }

  const withSecrets = <T>(spec: ClusterSpec, commit: () => Promise<T>) =>
    secrets.check(spec.name, resolveGroups(spec), () => planCreation(spec).add, commit);

  return {
    async createCluster({ body: { run, ...spec }, query }) {
      await check(spec, { owner: query.owner, run });
      await requirePacks(packs, spec.packs);
      const known = clusters.byName(spec.name);
      if (known === undefined) return (await withSecrets(spec, () => create(spec, query, run))).cluster;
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
        if (isDryRun) {
          const plan = planCreation(spec, query);
          const { diskPlan } = await planDisks(spec, plan, query, isDryRun);
          return withSecrets(spec, async () => ({ plan: withDiskPlan(plan, diskPlan) }));
        }
        try {
          return await withSecrets(spec, () => create(spec, query));
        } catch (error) {
          // If another request has just created the cluster, this one becomes a change.
          if (!(error instanceof ProblemError) || clusters.byName(name) === undefined) throw error;
        }
      }
      const record = clusters.byName(name);
      if (record === undefined) throw gone(name);
      const { owner, project, declaredAtMs, ifVersion, maxNodes } = query;
      const request = {
        spec,
        owner,
        project,
        searchPath: query.searchPath,
        rollingUpdate: query.rollingUpdate === 'true',
        isRollback: query.isRollback === 'true',
        declaredAtMs,
        maxNodes,
        ifVersion,
        isDryRun,
      };
      const checkDisks = (plan: ClusterPlan) => planDisks(spec, plan, query, isDryRun);
      const { plan, update, checked } = await updates.apply(record, request, checkDisks);
      if (checked.hasUnknown && !isDryRun) disks.takeBack(name);
      return {
        plan: withDiskPlan(plan, checked.diskPlan),
        cluster: viewOf(record),
        update: update && updateView(update),
      };
    },
  };
}
