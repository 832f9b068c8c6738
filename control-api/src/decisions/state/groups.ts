/**
 * The settings of a slot. During an update, the store has several versions of the spec, and each setting has one right version:
 * - `templateOf` has what a machine and its program start with, from the slot's own version.
 * - `policyOf` has how the control API treats the slot, from the latest version.
 * - `about.spec` has what is the same for all nodes. Its type hides all other fields, so no reader can take them from there.
 */
import {
  type ClusterSpec,
  type ClusterWideSpec,
  type Group,
  type GroupPolicy,
  type ImagePins,
  type NodeTemplate,
  numberOf,
  PROGRAM_STOP_MS,
  prefixOf,
  programGroups,
  programTimesOf,
  resolveGroups,
  rulesOf,
} from '@skep/contract';
import type { ClusterState } from './decision.ts';
import type { AboutRow, SlotRow } from './rows.ts';

type Specs = Pick<ClusterState, 'about' | 'earlierSpecs'>;
type LatestSpec = Pick<AboutRow, 'spec' | 'imagePins'> & Partial<Pick<AboutRow, 'specVersion'>>;
type Versioned = Pick<SlotRow, 'group' | 'specVersion'>;

/** A group without its template, because each of its slots may have another one. */
export type CurrentGroup = Omit<Group, 'template'>;

/** The whole of a stored spec. Use it to show, check or plan a cluster, and never for the settings of a node. */
export const declaredSpec = (stored: ClusterWideSpec): ClusterSpec => stored as ClusterSpec;

/** A cache, because each report needs its slot's settings. */
const knownGroups = new WeakMap<
  ClusterWideSpec,
  { pins?: ImagePins | undefined; groups: ReadonlyMap<string, Group> }
>();

function groupsIn(spec: ClusterWideSpec, pins: ImagePins | undefined): ReadonlyMap<string, Group> {
  const known = knownGroups.get(spec);
  if (known !== undefined && known.pins === pins) return known.groups;
  const groups = resolveGroups(declaredSpec(spec), pins);
  knownGroups.set(spec, { pins, groups });
  return groups;
}

function ownGroups({ about, earlierSpecs }: Specs, { specVersion }: Versioned): ReadonlyMap<string, Group> {
  const earlier = earlierSpecs.get(String(specVersion));
  return earlier ? groupsIn(earlier, about.imagePins?.[specVersion]) : targetGroups(about);
}

/** The slot's group in the slot's own version. */
export const ownGroupOf = (state: Specs, slot: Versioned): Group => ownGroups(state, slot).get(slot.group)!;

/** The template that the slot's machines get. Healing keeps it, and only an update or an operator gives the slot a later one. */
export function templateOf(state: Specs, slot: Versioned): NodeTemplate {
  return ownGroupOf(state, slot).template;
}

/** The slot's group in the latest spec. A group that has left the spec stays as it was in the slot's version. */
export function groupOf(state: Specs, slot: Versioned): CurrentGroup {
  return targetGroups(state.about).get(slot.group) ?? ownGroupOf(state, slot);
}

export const policyOf = (state: Specs, slot: Versioned): GroupPolicy => groupOf(state, slot).policy;

/** The groups of the latest spec, by name. */
export function currentGroups(about: LatestSpec): ReadonlyMap<string, CurrentGroup> {
  return targetGroups(about);
}

/** The groups of the latest spec, with the templates that new slots get, and that an update will bring to the others. */
export function targetGroups({ spec, specVersion = 1, imagePins }: LatestSpec): ReadonlyMap<string, Group> {
  return groupsIn(spec, imagePins?.[specVersion]);
}

/** The groups of programs that a slot's program knows: those of the latest spec, and those of its own version. */
export function programGroupsFor(state: Specs, slot: Versioned): string[] {
  const groups = [...currentGroups(state.about).values(), ...ownGroups(state, slot).values()];
  return [...new Set(groups.filter(({ role }) => role === 'program').map(({ name }) => name))];
}

/** Whether a slot is behind a NAT, so that other nodes cannot dial it. */
export function isBehindNat(state: ClusterState, name: string): boolean {
  const slot = state.slots.get(name);
  return slot !== undefined && templateOf(state, slot).machine.nat !== undefined;
}

/** The time that a slot's program gets to end in a planned stop. 0 for other nodes. */
export function stopGraceOf(state: Specs, slot: Versioned): number {
  const { stopGracePeriodMs } = policyOf(state, slot);
  // A run that has ended has its verdict, and must not wait for long.
  const hasRunEnded = state.about.state === 'deleting' && !rulesOf(state.about).protectsNodes;
  return hasRunEnded ? Math.min(stopGracePeriodMs, PROGRAM_STOP_MS) : stopGracePeriodMs;
}

/** The time that a slot's program gets to become ready. A group with `after` may have to wait for each other group. */
export function startTimeOf(state: Specs, slot: Versioned): number {
  const { after, readyWithinMs } = policyOf(state, slot);
  if (after.length === 0) return readyWithinMs;
  return programGroups(state.about.spec).length * programTimesOf(declaredSpec(state.about.spec)).readyMs;
}

/** Whether the `count` of a group of programs includes this slot. */
export const isCounted = ({ about }: ClusterState, slot: string): boolean =>
  numberOf(slot) <= (currentGroups(about).get(prefixOf(slot))?.count ?? 0);
