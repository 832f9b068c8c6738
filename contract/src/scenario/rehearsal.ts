/** A scenario with `update` rehearses a rolling update and its rollback. See docs/how-to/rehearse-a-release.md. */

import { type Builds, buildName, builtImageOf } from '../cluster/builds.ts';
import type { ClusterSpec } from '../cluster/cluster.ts';
import { filesOf, packWith, withNodePaths } from '../cluster/group-files.ts';
import { resolveGroups } from '../cluster/groups.ts';
import { membersOf } from '../cluster/layout.ts';
import { rulesOf } from '../cluster/owner.ts';
import { hasWork, planChange } from '../cluster/plan.ts';
import type { Packs } from '../cluster/programs.ts';
import { type Abilities, plannedCluster, runnerSettingsOf } from '../cluster/runners.ts';
import { prefixOf } from '../cluster/slot-names.ts';
import { stopsTogether } from '../cluster/update.ts';
import type { ScenarioPlan } from './scenario.ts';
import type { TimelineEntry, UpdatePlan } from './timeline.ts';

type Versions = Pick<ScenarioPlan, 'cluster' | 'next'>;

/** The plan, and with an update also the same plan with the next version as its cluster. */
export function versionsOf<Plan extends Versions>(plan: Plan): Plan[] {
  return plan.next ? [plan, { ...plan, cluster: plan.next }] : [plan];
}

/** The groups of all versions. Each of them can have `command`, `image` and `build`. */
export function codeUsersOf(plan: Versions) {
  return versionsOf(plan).flatMap(({ cluster }) => Object.values(cluster.groups ?? {}));
}

/** The key in a plan's `packs` for a path on the nodes. Two versions in different folders can have the same path. */
export const packKey = ({ folder }: ScenarioPlan['cluster'], path: string): string =>
  folder === undefined ? path : `${folder}//${path}`;

/** The packs of one version, by their paths on the nodes. The plan has those of the whole study. */
export function packsOf({ cluster, packs = {} }: Pick<ScenarioPlan, 'cluster' | 'packs'>): Packs {
  const found = filesOf(withNodePaths(cluster)).map((path) => [
    path,
    packWith(packs, packKey(cluster, path)),
  ]);
  return Object.fromEntries(found.filter(([, pack]) => pack !== undefined));
}

/** The built images of one version. */
function buildsOf({ cluster, builds }: ScenarioPlan): Builds {
  const found = Object.values(cluster.groups ?? {}).flatMap(({ build }) => {
    const image = builtImageOf(build, builds);
    return image === undefined ? [] : [[buildName(build!), image] as const];
  });
  return Object.fromEntries(found);
}

/** The spec of one version, with its code. */
export function specOf(plan: ScenarioPlan): Omit<ClusterSpec, 'name'> {
  const [packs, builds] = [packsOf(plan), buildsOf(plan)];
  const { directory, cluster } = plan;
  return {
    ...plannedCluster(plan),
    ...(directory && { directory: cluster.folder ? `${directory}/${cluster.folder}` : directory }),
    ...(Object.keys(packs).length > 0 && { packs }),
    ...(Object.keys(builds).length > 0 && { builds }),
  };
}

/** Until the code is packed and built, its place stands for its content. So the code in two places counts as changed. */
function withPlaceholders(plan: ScenarioPlan, { runsImages }: Abilities): ScenarioPlan {
  const { cluster } = plan;
  const keys = filesOf(withNodePaths(cluster)).map((path) => packKey(cluster, path));
  const names = Object.values(cluster.groups ?? {}).flatMap(({ build }) =>
    build && runsImages ? buildName(build) : [],
  );
  return {
    packs: Object.fromEntries(keys.map((id) => [id, { id, sha256: id }])),
    builds: Object.fromEntries(names.map((image) => [image, { image, sha256: image }])),
    ...plan,
  };
}

/** The plan of a deployment from one version to another, while all nodes run. */
function planBetween(from: ScenarioPlan, to: ScenarioPlan, abilities: Abilities) {
  const [spec, wanted] = [from, to].map((each) => ({
    ...specOf(withPlaceholders(each, abilities)),
    name: each.name,
  }));
  const groups = resolveGroups(spec!);
  const nodes = membersOf(spec!).map(({ slot, group }) => {
    const diskGiB = abilities.hasVolumes ? groups.get(group)!.policy.diskGiB : undefined;
    return { slot, group, specVersion: 1, isDeclared: true, machine: 'up' as const, diskGiB };
  });
  const settings = runnerSettingsOf(spec!, rulesOf({}), abilities);
  const running = {
    ...settings,
    spec: spec!,
    specVersion: 1,
    earlierSpecs: {},
    lastNumbers: {},
    disks: [],
    stopped: [],
    nodes,
  };
  return planChange(running, { spec: wanted! }, { base: undefined, abilities });
}

/** The groups that have a field in which the versions differ. */
function groupsWithChanged({ cluster, next }: Versions, field: 'build' | 'disk'): string[] {
  return Object.entries(next!.groups ?? {}).flatMap(([name, group]) => {
    const before = cluster.groups?.[name];
    return before && JSON.stringify(before[field]) !== JSON.stringify(group[field]) ? name : [];
  });
}

/**
 * Explains why a runner cannot rehearse the plan's update: a deployment would refuse it in one direction, the runner would ignore it, or it is
 * empty. Call this again when the plan has its packs and its builds.
 */
export function updateRefusal(plan: ScenarioPlan, abilities: Abilities = {}): string | undefined {
  const [old, next] = versionsOf(plan) as [ScenarioPlan, ScenarioPlan?];
  if (next === undefined) return undefined;
  const [forward, back] = [planBetween(old, next, abilities), planBetween(next, old, abilities)];
  if ('refusal' in forward) return `A deployment would refuse this update. ${forward.refusal}`;
  if ('refusal' in back) return `A deployment would refuse the rollback of this update. ${back.refusal}`;
  const [withBuild] = abilities.runsImages ? [] : groupsWithChanged(plan, 'build');
  if (withBuild !== undefined)
    return `This runner uses no Dockerfile, so it would ignore the new \`build\` of ${withBuild}. Use --runner docker.`;
  const [withDisk] = abilities.hasVolumes ? [] : groupsWithChanged(plan, 'disk');
  if (withDisk !== undefined)
    return `The disks of this runner have no size, so it would ignore the new \`disk\` of ${withDisk}. Override that field in \`cluster\`.`;
  if (!hasWork(forward.plan))
    return 'Both versions give the nodes the same code and settings, so there is nothing to rehearse. Skep sees a change of your code only in `files`, `build` or `image`.';
  if (plan.timeline.some(({ update }) => update?.nodes !== undefined) && !mixesVersions(plan))
    return 'With maxUnavailable 100%, the versions never run together. Remove `nodes` from the updates in the timeline.';
  return diskLossRefusal(plan);
}

/** A node can lose its disk only while another member can run `leave` for it. */
function diskLossRefusal(plan: ScenarioPlan): string | undefined {
  let spec = plan.cluster;
  const stages = timelineWithStages(plan).toSorted((one, other) => Number(one.atMs) - Number(other.atMs));
  for (const { to, loseDisk } of stages.flatMap(({ update }) => update ?? [])) {
    if (to !== undefined) spec = to === 'new' ? plan.next! : plan.cluster;
    if (loseDisk === undefined) continue;
    const slots = membersOf(spec).flatMap(({ slot, group }) => (group === prefixOf(loseDisk) ? slot : []));
    if (!slots.includes(loseDisk) || slots.length < 2 || !spec.groups?.[prefixOf(loseDisk)]?.members)
      return `At that stage, ${loseDisk} is not one of several nodes of a group with \`members\`. Correct \`loseDisk\`.`;
  }
  return undefined;
}

/** Whether the update adds nodes to a group with `members`. */
function addsMembers({ cluster, next }: Versions): boolean {
  const before = new Set(membersOf(cluster).map(({ slot }) => slot));
  return membersOf(next!).some(
    ({ slot, group }) => !before.has(slot) && cluster.groups?.[group] && next!.groups?.[group]?.members,
  );
}

/** False if a group stops all its nodes before it starts any. */
function mixesVersions(plan: Versions): boolean {
  return !versionsOf(plan).some(({ cluster }) =>
    resolveGroups(cluster)
      .values()
      .some((group) => stopsTogether(group)),
  );
}

/** The slots that the update restarts or replaces, by their prefix. */
export function updatedSlots(plan: ScenarioPlan): Map<string, string[]> {
  const [old, next] = versionsOf(plan) as [ScenarioPlan, ScenarioPlan];
  const planned = planBetween(old, next, { runsImages: true });
  const nodes = 'refusal' in planned ? [] : [...planned.plan.restart, ...planned.plan.replace];
  return Map.groupBy(
    nodes.map(({ slot }) => slot),
    prefixOf,
  );
}

/** The most nodes of a group that can get the new version while others keep the old one. 0 if the versions never mix. */
export function maxMixedNodes(plan: ScenarioPlan): number {
  const sizes = [...updatedSlots(plan).values()].map(({ length }) => length - 1);
  return mixesVersions(plan) ? Math.max(0, ...sizes) : 0;
}

/** The workload runs for this long before the first stage. */
const FIRST_STAGE_MS = 5_000;
/** A stage holds for this long, because some programs change their data only when all have been running for a while. */
const HOLD_MS = 10_000;

/** The plan's timeline. If that has no update of its own, this adds the stages: one node and back, and then all nodes and back. */
export function timelineWithStages(plan: ScenarioPlan): TimelineEntry[] {
  const { timeline, next, loseDisk, rollback = 'always' } = plan;
  if (next === undefined || timeline.some(({ update }) => update)) return timeline;
  const stages: UpdatePlan[] = [];
  if (maxMixedNodes(plan) > 0) stages.push({ to: 'new', nodes: 1 });
  if (maxMixedNodes(plan) > 0 && rollback !== 'never') stages.push({ to: 'old' });
  stages.push({ to: 'new' });
  if (loseDisk !== undefined) stages.push({ loseDisk });
  if (rollback === 'always') stages.push({ to: 'old' });
  // A quorum can outlast a `leave` that does nothing. That shows only when the names return.
  if (rollback === 'always' && addsMembers(plan)) stages.push({ to: 'new' });
  return [...timeline, ...stages.map((update, at) => ({ atMs: FIRST_STAGE_MS + at * HOLD_MS, update }))];
}
