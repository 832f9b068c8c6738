/** The images that the upgrades of a scenario need. */

import { type Builds, builtImageOf } from '../cluster/builds.ts';
import type { GroupSpec } from '../cluster/group-spec.ts';
import { type Layout, programGroups } from '../cluster/members.ts';
import { prefixOf } from '../cluster/slot-names.ts';
import { choicesOf, type NodeSelector, wordOf } from './selectors.ts';
import type { UpgradePlan } from './timeline.ts';

type Actions = readonly { readonly upgrade?: UpgradePlan | undefined }[];

interface WithUpgrades {
  readonly cluster: Layout<GroupSpec>;
  readonly timeline?: Actions | undefined;
  readonly hunt?: { readonly actions?: Actions | undefined } | undefined;
  readonly builds?: Builds | undefined;
}

/** The upgrades of the timeline, and those that a hunt may add to it. */
export function upgradesOf({ timeline = [], hunt }: WithUpgrades): UpgradePlan[] {
  return [...timeline, ...(hunt?.actions ?? [])].flatMap(({ upgrade }) => upgrade ?? []);
}

/** The groups and the upgrades of a scenario. Each of them can have `command`, `image` and `build`. */
export function codeUsersOf(plan: WithUpgrades) {
  return [...Object.values(plan.cluster.groups ?? {}), ...upgradesOf(plan)];
}

/** The groups of programs from which a selector can take nodes. */
export function selectedGroups(cluster: Layout<GroupSpec>, selector: NodeSelector) {
  const words = choicesOf(selector).map((choice) => prefixOf(wordOf(choice)));
  return programGroups(cluster).filter(({ name }) => words.includes(name) || words.includes('program'));
}

/** The image to which an upgrade changes. Undefined if it keeps the image, or if the runner uses none. */
export function imageOfUpgrade(
  { image, build }: UpgradePlan,
  builds: Builds | undefined,
): string | undefined {
  return image ?? builtImageOf(build, builds)?.image;
}

/** The field `upgradeImages` of `RunSettings`. Undefined if no upgrade changes an image. */
export function upgradeImagesOf(plan: WithUpgrades): Record<string, string[]> | undefined {
  const images = new Map<string, Set<string>>();
  for (const upgrade of upgradesOf(plan)) {
    const image = imageOfUpgrade(upgrade, plan.builds);
    if (image === undefined) continue;
    for (const { name } of selectedGroups(plan.cluster, upgrade.nodes))
      images.set(name, (images.get(name) ?? new Set<string>()).add(image));
  }
  return images.size === 0
    ? undefined
    : Object.fromEntries([...images].map(([name, set]) => [name, [...set]]));
}
