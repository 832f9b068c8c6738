/** Generates the runs of a hunt whose faults happen while an update restarts, adds or removes nodes. */
import { membersOf, prefixOf, programGroups, updatedSlots } from '@skep/contract';
import { RandomStream, randomInt, shuffle } from '@skep/host';
import type { Stages } from './stages.ts';
import { type HuntPlan, type Targets, type TimedFault, timedEntries } from './targets.ts';
import { faultOf, LOSS_RATE, MAX_IN_TURN, nameOf, SHORT_FAULT_MS, scopes, variantsOf } from './timelines.ts';

/** They reach from the shutdown of the old program to the first seconds of the new one. */
const delaysMs = [0, 500, 1_000, 200, 2_000, 4_000];
/** These kinds need data on the disk. A node that an update adds may have none yet. */
const kindsWithData: readonly unknown[] = ['power', 'disk'];

/** The groups of programs that both versions have, with their sizes in the new one. */
export function commonGroups({ cluster, next }: HuntPlan): Map<string, number> {
  const common = programGroups(next!).filter(({ name }) => cluster.groups?.[name] !== undefined);
  return new Map(common.map(({ name, count }) => [name, count]));
}

/** The nodes that the update or its rollback changes, and those of them that it adds. */
function changesOf(plan: HuntPlan, isRollback: boolean): { changed: string[]; added: Set<string> } {
  const versions = [plan.cluster, plan.next!].map((spec) => new Set(membersOf(spec).map(({ slot }) => slot)));
  const [from, to] = isRollback ? versions.toReversed() : versions;
  const restarted = [...updatedSlots(plan).values()].flatMap((slots) => slots.toReversed());
  const groups = commonGroups(plan);
  // The runs with only the old version cannot have a group that the update creates or deletes.
  const changed = [...restarted, ...from!.symmetricDifference(to!)].filter((slot) =>
    groups.has(prefixOf(slot)),
  );
  return { changed, added: to!.difference(from!) };
}

/**
 * A run with one fault for each changed node. `number` counts from 0, and odd numbers hit the rollback if there is a whole one.
 * The first run in each direction crashes each node during its own start, because a migration of its data is most exposed then.
 * Undefined if the hunt can make no such run.
 */
export function runDuringUpdate(
  targets: Targets,
  seed: string,
  number: number,
): { phase: 'update'; stages: Stages; timeline: TimedFault[] } | undefined {
  const { plan } = targets;
  // Nobody knows the times of these faults in advance, so they could disturb the file's own actions.
  if (plan.next === undefined || timedEntries(plan).length > 0) return undefined;
  const random = new RandomStream(seed, `hunt/update/${number}`);
  const pick = <T>(list: readonly T[]) => list[randomInt(random, list.length)]!;
  const isRollback = (plan.rollback ?? 'always') === 'always' && number % 2 === 1;
  const { changed, added } = changesOf(plan, isRollback);
  const chosen = shuffle(random, [...changed]).slice(0, MAX_IN_TURN);
  const variants = variantsOf(targets, random);
  const isOpening = number === Number(isRollback);
  const crash = variants.find(({ kind, losing }) => isOpening && kind === 'crash' && !losing);
  const forMs = Math.min(SHORT_FAULT_MS, plan.hunt.longestMs);
  const timeline: TimedFault[] = [];
  for (const [id, during] of changed.filter((slot) => chosen.includes(slot)).entries()) {
    const variant = crash ?? pick(variants);
    const kind = nameOf(variant.kind);
    // The command that ends a custom fault would also end a second one of that name.
    if (typeof variant.kind === 'object' && timeline.some((each) => each.kind === kind)) continue;
    const isNewTarget = added.has(during) && [plan.hunt.nodes].flat().includes(prefixOf(during));
    const mayHitItself =
      (variant.losing ?? targets.nodes).includes(during) ||
      (isNewTarget && !variant.losing && !kindsWithData.includes(kind));
    const hitsItself = mayHitItself && (crash !== undefined || random.float() < 0.5);
    const aim = hitsItself
      ? ({ scope: 'one', slot: during } as const)
      : { scope: pick(['one', ...scopes] as const) };
    const fault = faultOf(targets, { ...variant, ...aim, forMs, lossRate: LOSS_RATE }, random);
    const atMs = crash ? delaysMs[id]! : pick(delaysMs);
    if (fault !== undefined) timeline.push({ id, atMs, kind, fault, during });
  }
  // The update changes all nodes, so it meets each fault's node in whichever order it goes.
  return timeline.length === 0
    ? undefined
    : { phase: 'update', stages: isRollback ? { end: 'old' } : {}, timeline };
}
