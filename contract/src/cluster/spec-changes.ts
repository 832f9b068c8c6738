/** The table that says what a change of each field of a spec does to a running cluster. The docs are generated from it. */

import { initialGraphNodes, topologyOf } from '../faults/topology.ts';
import { fileField } from '../scenario/file-form.ts';
import type { ClusterSpec } from './cluster.ts';
import { type GroupSpec, groupFields } from './group-spec.ts';
import type { NodeTemplate } from './groups.ts';
import type { Role } from './identity.ts';
import { type GroupLayout, isProgram, type Layout, sizedGroups } from './layout.ts';
import { withTexts } from './program-texts.ts';
import { clusterKindOf } from './roles.ts';
import type { RunnerSettings } from './runners.ts';

/** A change that reaches the nodes in a rolling update, through their templates. Only a program can restart. */
interface RollingChange {
  readonly effect: 'restart' | 'replace';
  /** For the docs. By default, all nodes that have the field. */
  readonly nodes?: string;
}

export type FieldChange =
  | RollingChange
  | { readonly effect: 'at once' | 'resize' | 'grow' | 'open' }
  | { readonly effect: 'refuse'; readonly reason: string };

const atOnce = { effect: 'at once' } as const;
const resize = { effect: 'resize' } as const;
/** `templateChanges` finds the nodes that need a new machine for it. */
const open = { effect: 'open' } as const;
const restart = { effect: 'restart' } as const;
const replace = { effect: 'replace' } as const;
const replacePeers = { ...replace, nodes: 'BitTorrent peers' } as const;
const refuse = (reason: string) => ({ effect: 'refuse', reason }) as const;
const ofNetwork = refuse('Skep sets up the network when a cluster starts.');
const ofTiming = refuse('If the nodes and the control API disagree about it, healthy nodes can look dead.');
const ofSwarm = refuse('Skep sets up attackers and other clients when a cluster starts.');

type Rows<Fields> = Readonly<Record<keyof NonNullable<Fields>, FieldChange>>;

const cluster = {
  name: refuse('Another name means another cluster.'),
  bootstrap: resize,
  index: resize,
  peers: resize,
  heal: atOnce,
  watchdogMs: atOnce,
  redeploymentsPerSlot: atOnce,
  redeploymentsPerCluster: atOnce,
  maxUnavailable: atOnce,
  restart: atOnce,
  start: atOnce,
  seed: { ...restart, nodes: 'programs' },
  packs: restart,
  builds: replace,
  public: open,
  securityGroups: { ...replace, nodes: 'the nodes of these groups' },
  directory: { ...replace, nodes: 'commands without files or an image' },
  strategy: replacePeers,
  sources: replacePeers,
  reputation: replacePeers,
  seedForMs: replacePeers,
  uploadBytesPerSecond: replacePeers,
  downloadBytesPerSecond: replacePeers,
  network: ofNetwork,
  shaping: ofNetwork,
  graceMs: ofTiming,
  leaseMs: ofTiming,
  reportIntervalMs: ofTiming,
  orphanMs: ofTiming,
  powerCuts: refuse('Skep sets up such disks when a cluster starts.'),
} satisfies Rows<Omit<ClusterSpec, 'groups' | 'placement'>>;

const placement: Rows<ClusterSpec['placement']> = {
  instanceTypes: replace,
  zones: refuse('The address of a node belongs to its zone.'),
};

function rowsFor<Fields extends object>(fields: Fields, change: FieldChange): Rows<Fields> {
  return Object.fromEntries(Object.keys(fields).map((field) => [field, change])) as Rows<Fields>;
}

const group: Rows<GroupSpec> = {
  count: resize,
  ...rowsFor(groupFields.policy, atOnce),
  // `changesOf` compares the size with that of the disk, which never shrinks.
  disk: { effect: 'grow' },
  public: open,
  ...rowsFor(groupFields.program, restart),
  ...rowsFor(groupFields.machine, replace),
  ...rowsFor(groupFields.fixed, ofSwarm),
};

type RollingField = {
  [Field in keyof typeof cluster]: (typeof cluster)[Field] extends RollingChange ? Field : never;
}[keyof typeof cluster];

/**
 * The fields of a spec that are the same for all nodes at all times. The others reach a node through its template, its policy or
 * `RunnerSettings`, so this type hides them. The network follows a group's `region` at once.
 */
export type ClusterWideSpec = Omit<
  ClusterSpec,
  RollingField | keyof RunnerSettings | 'groups' | 'placement' | 'maxUnavailable' | 'restart'
> &
  Layout<GroupLayout & Pick<GroupSpec, 'region' | 'public'>>;

/** The rows for the spec's own fields, for those of `placement`, and for those of each group. */
export const changeTable = { cluster, placement, group };

/** A difference between a node and its spec, and the cheapest action that ends it. */
export interface NodeChange {
  readonly part: string;
  readonly effect: RollingChange['effect'];
}

/** The names of changes that differ from the names of their settings in files. */
const partNames: Record<string, string> = {
  image: 'groupImage',
  packs: 'files',
  baseStrategy: 'strategy',
  publicAddress: 'public',
  hasSecurityGroup: 'securityGroup',
};

/** A cache by the old template. An update compares all nodes in each step, and the nodes of one group have the same answer. */
const knownChanges = new WeakMap<NodeTemplate, { after: NodeTemplate; changes: NodeChange[] }>();

/** The changes that a node of this role needs to get from one template to another. */
export function templateChanges(
  before: NodeTemplate,
  after: NodeTemplate,
  role: Role,
): readonly NodeChange[] {
  if (before === after) return [];
  const known = knownChanges.get(before);
  if (known?.after === after) return known.changes;
  const changesIn = (section: 'machine' | 'program', effect: NodeChange['effect']) =>
    Object.keys({ ...before[section], ...after[section] })
      .filter((field) => !isSame(fieldOf(before[section], field), fieldOf(after[section], field)))
      .map((field) => ({ part: partNames[field] ?? fileField(field).name, effect }));
  const changes = [
    ...changesIn('program', role === 'program' ? 'restart' : 'replace'),
    ...changesIn('machine', 'replace'),
  ];
  if (hasMovedImage(before, after)) changes.push({ part: 'groupImage', effect: 'replace' });
  knownChanges.set(before, { after, changes });
  return changes;
}

/** Whether both templates name one tag, which stands for different images in them. */
export function hasMovedImage(before: NodeTemplate, after: NodeTemplate): boolean {
  const [old, wanted] = [before.launch.pin, after.launch.pin];
  return before.machine.image === after.machine.image && !!old && !!wanted && old.image !== wanted.image;
}

/** A field in which two specs differ. `path` has the names that files use. */
interface SpecChange {
  readonly path: string;
  readonly change: FieldChange;
}

/** The changes that depend on more than one field, and that a running cluster refuses. */
export const fixedShapes = {
  ring: refuse('A cluster cannot gain or lose its ring, which its peers and index nodes need.'),
  groups: refuse('Only groups of programs can come and go.'),
  swarm: refuse(
    'The number of attackers is fixed, and the count of another client cannot change to or from 0.',
  ),
  disk: refuse('A group cannot change to or from `disk: none`, so use a group with another name.'),
  graph: refuse('The nodes of a topology are fixed, unless it is random.'),
};

/** Compares two specs. The result is the same in both directions, so the reverse of an accepted change is accepted too. */
export function specChanges(before: ClusterSpec, after: ClusterSpec): SpecChange[] {
  const ofGroups = Object.keys({ ...before.groups, ...after.groups }).flatMap((name) =>
    groupChanges(before, after, name),
  );
  // These fields come and go with the groups that need them, and the user has not written them.
  const isSideEffect = (field: string) =>
    ofGroups.length > 0 &&
    filledInFields.includes(field) &&
    !(fieldOf(before, field) && fieldOf(after, field));
  const ownFields = Object.fromEntries(Object.entries(cluster).filter(([field]) => !isSideEffect(field)));
  const changes = [
    ...changedFields(ownFields, before, after, ''),
    ...changedFields(placement, before.placement, after.placement, 'placement.'),
    ...ofGroups,
  ];
  // Without `bootstrap`, the ring follows from the other counts. The refusal then names the count that has changed.
  const resized = changes.find(({ change }) => change === resize);
  if (clusterKindOf(before) !== clusterKindOf(after))
    changes.push({ path: resized?.path ?? 'groups', change: fixedShapes.ring });
  if (topologyOf(after)?.random === undefined && !isSame(initialGraphNodes(before), initialGraphNodes(after)))
    changes.push({ path: 'groups', change: fixedShapes.graph });
  return changes;
}

function groupChanges(before: ClusterSpec, after: ClusterSpec, name: string): SpecChange[] {
  const path = `groups.${name}`;
  const [old, wanted] = [before, after].map((spec) => sizedGroups(spec).find((each) => each.name === name));
  if (old === undefined || wanted === undefined)
    return [{ path, change: isProgram((old ?? wanted)!) ? resize : fixedShapes.groups }];
  if (isProgram(old) !== isProgram(wanted)) return [{ path, change: fixedShapes.groups }];
  if ((old.disk === 'none') !== (wanted.disk === 'none'))
    return [{ path: `${path}.disk`, change: fixedShapes.disk }];
  const hasFixedCount = old.attack || (old.client && Math.min(old.count, wanted.count) === 0);
  if (hasFixedCount && old.count !== wanted.count)
    return [{ path: `${path}.count`, change: fixedShapes.swarm }];
  return changedFields(group, withTexts(before.groups![name]!), withTexts(after.groups![name]!), `${path}.`);
}

/** Skep derives these fields from other fields of the user's file. */
const namesInFiles: Record<string, string> = { packs: 'files', builds: 'build', sources: 'strategy' };
const filledInFields = [...Object.keys(namesInFiles), 'directory'];

function changedFields(
  rows: Record<string, FieldChange>,
  before: object | undefined,
  after: object | undefined,
  prefix: string,
): SpecChange[] {
  return Object.entries(rows)
    .filter(([field]) => !isSame(fieldOf(before, field), fieldOf(after, field)))
    .map(([field, change]) => ({ path: prefix + (namesInFiles[field] ?? fileField(field).name), change }));
}

const fieldOf = (fields: object | undefined, name: string) =>
  (fields as Record<string, unknown> | undefined)?.[name];

/** The order of fields does not matter, and an empty object equals a missing one. */
function isSame(one: unknown = {}, other: unknown = {}): boolean {
  if (one === other) return true;
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return false;
  return Object.keys({ ...one, ...other }).every((key) => isSame(fieldOf(one, key), fieldOf(other, key)));
}
