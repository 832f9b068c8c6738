/**
 * Which groups a cluster has, how large they are, and how their nodes get names. None of this needs the settings of a group, which
 * groups.ts resolves. This file imports no schemas, which keeps zod out of the dashboard.
 */

import type { Behaviour } from './attackers.ts';
import type { ClientName } from './clients.ts';
import type { Role } from './identity.ts';
import { numberOf, prefixOf, roleOf } from './slot-names.ts';

/** The built-in group of the peers that are in no other. */
export const OTHERS = 'others';
const builtInGroups = ['bootstrap', 'index', OTHERS];
const DEFAULT_BOOTSTRAP = 3;
const DEFAULT_PEERS = 5;

type CommandSource = { readonly command?: unknown; readonly image?: unknown; readonly build?: unknown };

/** The fields of a declared group that decide its role and its size. */
export interface GroupLayout extends CommandSource {
  readonly count: number | string;
  readonly client?: ClientName | undefined;
  readonly attack?: Behaviour | undefined;
}

/** The fields of a spec that decide its groups and their sizes. */
export interface Layout<Group extends GroupLayout = GroupLayout> {
  readonly bootstrap?: number | undefined;
  readonly index?: number | undefined;
  readonly peers?: number | undefined;
  readonly groups?: Readonly<Record<string, Group>> | undefined;
}

/** Whether a group runs the user's code, as a program or as a `custom` client. An image may bring the command. */
export function hasOwnCommand({ command, image, build }: CommandSource): boolean {
  return (command ?? image ?? build) !== undefined;
}

/** Whether a group runs a program of the user's. A BitTorrent client is not such a program. */
export function isProgram(group: { readonly client?: unknown } & CommandSource): boolean {
  return group.client === undefined && hasOwnCommand(group);
}

/** Whether any group runs a program. */
export function hasPrograms({ groups = {} }: Pick<Layout, 'groups'>): boolean {
  return Object.values(groups).some(isProgram);
}

/** Whether any group sets the field, even a group without nodes. One `client` makes the cluster a mix of clients. */
export function hasGroupWith<Group extends GroupLayout>(
  { groups = {} }: Pick<Layout<Group>, 'groups'>,
  field: keyof Group,
): boolean {
  return Object.values(groups).some((group) => group[field] !== undefined);
}

/** The fields that the spec declares for a group. Undefined for a built-in group and for an unknown one. */
export function declaredGroup<Group extends GroupLayout>(
  { groups = {} }: Pick<Layout<Group>, 'groups'>,
  name: string,
): Group | undefined {
  return Object.hasOwn(groups, name) ? groups[name] : undefined;
}

/** Whether every cluster has this group, without a declaration. */
export const isBuiltIn = (group: string): boolean => builtInGroups.includes(group);

/** The role of a group's nodes. The spec must have the group, unless it is a built-in one. */
export function roleOfGroup(spec: Layout, name: string): Role {
  if (name === 'bootstrap' || name === 'index') return name;
  return isProgram(declaredGroup(spec, name) ?? {}) ? 'program' : 'peer';
}

/** The number of declared nodes of each role. A cluster with programs gets peers and a ring only if it asks for them. */
export function countsByRole(spec: Layout): Record<Role, number> {
  const { index = 0 } = spec;
  let program = 0;
  let groupedPeers = 0;
  let hasShares = false;
  for (const group of Object.values(spec.groups ?? {})) {
    if (typeof group.count === 'string') hasShares = true;
    else if (isProgram(group)) program += group.count;
    else groupedPeers += group.count;
  }
  const withPrograms = hasPrograms(spec);
  const peer = spec.peers ?? (withPrograms && !hasShares ? groupedPeers : DEFAULT_PEERS);
  const needsRing = !withPrograms || peer > 0 || index > 0;
  return { bootstrap: spec.bootstrap ?? (needsRing ? DEFAULT_BOOTSTRAP : 0), index, peer, program };
}

/** The number of all declared nodes. */
export function countNodes(spec: Layout): number {
  return Object.values(countsByRole(spec)).reduce((sum, count) => sum + count);
}

/** Whether a cluster has programs, and starts without peers. */
export function hasOnlyPrograms(spec: Layout): boolean {
  return hasPrograms(spec) && countsByRole(spec).peer === 0;
}

/** The groups that the spec declares, with their sizes. Shares round so that their sum never exceeds the whole. */
export function sizedGroups<Group extends GroupLayout>(spec: Layout<Group>) {
  const peers = countsByRole(spec).peer;
  let percent = 0;
  let taken = 0;
  return Object.entries(spec.groups ?? {}).map(([name, { count, ...fields }]) => {
    if (typeof count === 'number') return { ...fields, name, count };
    const before = taken;
    percent += Number.parseFloat(count);
    taken = Math.round((percent * peers) / 100);
    return { ...fields, name, count: taken - before };
  });
}

/** The groups that run programs, with their sizes. */
export function programGroups<Group extends GroupLayout>(spec: Layout<Group>) {
  return sizedGroups(spec).filter(({ name }) => roleOfGroup(spec, name) === 'program');
}

/** The number of peers in the groups that the spec declares. */
export function countGroupedPeers(spec: Layout): number {
  return sizedGroups(spec).reduce((sum, group) => sum + (isProgram(group) ? 0 : group.count), 0);
}

/** The size of every group: `bootstrap`, `index`, the declared groups and `others`. */
export function groupSizes(spec: Layout): Map<string, number> {
  const { bootstrap, index, peer } = countsByRole(spec);
  return new Map([
    ['bootstrap', bootstrap],
    ['index', index],
    ...sizedGroups(spec).map(({ name, count }) => [name, count] as const),
    [OTHERS, Math.max(0, peer - countGroupedPeers(spec))],
  ]);
}

/** The groups that have their own metrics and figures. Empty for a cluster that declares no groups. */
export function groupNames({ groups = {} }: Layout): string[] {
  const names = Object.keys(groups);
  return names.length === 0 ? [] : [...names, OTHERS];
}

/** A node's group, if that is one of `groupNames`. */
export function measuredGroupOf(spec: Layout, { group }: Pick<Member, 'group'>): string | undefined {
  return groupNames(spec).includes(group) ? group : undefined;
}

/** A node as a member of its group. A slot's row and a node's view both have these fields. */
export interface Member {
  readonly slot: string;
  readonly group: string;
  /** From 1. It differs from the number in the name only for a peer, because the peers of all groups share their names. */
  readonly numberInGroup: number;
}

/** The highest `numberInGroup` that each group has had. The key `peer` has the highest number in the name of a peer. */
export type LastNumbers = Readonly<Record<string, number>>;

export const lastNumberOf = (numbers: LastNumbers, key: string): number =>
  Object.hasOwn(numbers, key) ? numbers[key]! : 0;

/** The member of a group whose nodes are named after it, such as `redis-2`. A peer's name does not say its group. */
export function memberNamed(slot: string): Member {
  return { slot, group: prefixOf(slot), numberInGroup: numberOf(slot) };
}

/** Gives new nodes names that no node has had. */
export class Numbering {
  readonly #last: Record<string, number>;

  constructor(lastNumbers: LastNumbers = {}) {
    this.#last = { ...lastNumbers };
  }

  get lastNumbers(): LastNumbers {
    return this.#last;
  }

  /** The next node of a group. */
  next(role: Role, group: string): Member {
    const prefix = role === 'peer' ? role : group;
    return this.add(`${prefix}-${lastNumberOf(this.#last, prefix) + 1}`, group);
  }

  /** Counts a node that has its name already. */
  add(slot: string, group: string): Member {
    const prefix = prefixOf(slot);
    this.#last[prefix] = Math.max(lastNumberOf(this.#last, prefix), numberOf(slot));
    if (prefix === group) return memberNamed(slot);
    const numberInGroup = lastNumberOf(this.#last, group) + 1;
    this.#last[group] = numberInGroup;
    return { slot, group, numberInGroup };
  }
}

/** Plain peers come first, because the first peers seed. The declared groups alternate, and programs come last. */
function groupsInOrder(spec: Layout): string[] {
  const sizes = groupSizes(spec);
  const builtIn = builtInGroups.flatMap((name) => Array<string>(sizes.get(name)!).fill(name));
  const groups = sizedGroups(spec);
  const grouped: typeof groups = [];
  for (let round = 0; groups.some(({ count }) => count > round); round++)
    grouped.push(...groups.filter(({ count }) => count > round));
  const inOrder = [...grouped.filter((group) => !isProgram(group)), ...grouped.filter(isProgram)];
  return [...builtIn, ...inOrder.map(({ name }) => name)];
}

/** The nodes of a new cluster, in the order of their creation. `joining` has the group of each node that comes later. */
export function membersOf(spec: Layout, joining: readonly string[] = []): Member[] {
  const numbering = new Numbering();
  return [...groupsInOrder(spec), ...joining].map((group) => numbering.next(roleOfGroup(spec, group), group));
}

/** The names of the peers among these nodes. */
export function peerNames(members: readonly Member[]): string[] {
  return members.map(({ slot }) => slot).filter((slot) => roleOf(slot) === 'peer');
}

/** The groups of the first peers and programs, without the attackers. The arrivals of churn repeat this pattern. */
export function arrivalPattern(spec: Layout): string[] {
  const honest = groupsInOrder(spec).filter(
    (name) => name !== 'bootstrap' && name !== 'index' && declaredGroup(spec, name)?.attack === undefined,
  );
  return honest.length > 0 ? honest : [OTHERS];
}

/** Explains why no node can join this group. */
export function joinRefusal(spec: Layout, name = OTHERS): string | undefined {
  if (name === 'bootstrap' || name === 'index') return undefined;
  const choices = hasOnlyPrograms(spec) ? programGroups(spec).map((group) => group.name) : groupNames(spec);
  const group = sizedGroups(spec).find((each) => each.name === name);
  if (group === undefined && name !== OTHERS)
    return `There is no group ${name}. Use ${choices.join(', ') || 'no group, or add it to the cluster'}.`;
  if (hasOnlyPrograms(spec) && !choices.includes(name))
    return `This cluster has only programs. Set the group to one of: ${choices.join(', ')}.`;
  if (group === undefined) return undefined;
  if (group.attack)
    return `Skep sets up attackers only when a cluster starts. Increase the count of ${name}.`;
  if (group.client && group.count === 0)
    return `Skep sets up only the clients that a cluster starts with. Give ${name} a count of at least 1.`;
  return undefined;
}

/** The number of attacking peers in a cluster. */
export function countAttackers(spec: Layout): number {
  return sizedGroups(spec).reduce((sum, { attack, count }) => sum + (attack ? count : 0), 0);
}
