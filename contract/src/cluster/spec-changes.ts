/** The table that says what a change of each field of a spec does to a running cluster. The docs are generated from it. */
import { initialGraphNodes, topologyOf } from '../faults/topology.ts';
import { fileField } from '../scenario/file-form.ts';
import type { ClusterSpec } from './cluster.ts';
import { groupOf, type Member, memberOf, packsOf, sizedGroups, uploadLimitOf } from './groups.ts';
import { placementOf } from './instance-types.ts';
import { hasOwnCommand, isProgram, isTorrentPeer, runsProgram } from './kinds.ts';
import { prefixOf } from './slot-names.ts';

/** One node, as a spec describes it. */
interface DescribedNode {
  readonly spec: ClusterSpec;
  readonly slot: string;
  readonly member: Partial<Member>;
}

/** A change that reaches the nodes in a rolling update. Only a program can restart, so other nodes get a new machine. */
interface RollingChange {
  readonly effect: 'restart' | 'replace';
  /** By default, all nodes that have the field. */
  readonly nodes?: keyof typeof nodeSets;
  /** The value that the node gets from this field. By default, the field's own. */
  readonly value?: (node: DescribedNode) => unknown;
  /** The name of the change in a plan. By default, the field's name in files. */
  readonly part?: string;
}

export type FieldChange =
  | RollingChange
  | { readonly effect: 'at once' | 'resize' | 'grow' }
  | { readonly effect: 'refuse'; readonly reason: string };

const nodeSets = {
  programs: ({ slot }: DescribedNode) => runsProgram(slot),
  'BitTorrent peers': ({ slot }: DescribedNode) => isTorrentPeer(slot),
  'commands without files or an image': ({ member }: DescribedNode) =>
    hasOwnCommand(member) && member.files === undefined && member.image === undefined,
};

const atOnce = { effect: 'at once' } as const;
const resize = { effect: 'resize' } as const;
const restart = { effect: 'restart' } as const;
const replace = { effect: 'replace' } as const;
const restartPrograms = { ...restart, nodes: 'programs' } as const;
const replacePeers = { ...replace, nodes: 'BitTorrent peers' } as const;
const newFiles: RollingChange = { ...restart, part: 'files', value: ({ spec, slot }) => packsOf(spec, slot) };
const newImage: RollingChange = { ...replace, part: 'groupImage', value: ({ member }) => member.image };
const newTypes: RollingChange = {
  ...replace,
  value: ({ spec, slot }) => placementOf(spec, slot)?.instanceTypes,
};
const refuse = (reason: string) => ({ effect: 'refuse', reason }) as const;
const ofNetwork = refuse('Skep sets up the network when a cluster starts.');
const ofRuns = refuse('It prepares a cluster for a run, from its start.');
const ofTiming = refuse('If the nodes and the control API disagree about it, healthy nodes can look dead.');
const ofSwarm = refuse('Skep sets up attackers and other clients when a cluster starts.');

type Rows<Fields> = Readonly<Record<keyof NonNullable<Fields>, FieldChange>>;

const cluster: Rows<Omit<ClusterSpec, 'groups' | 'placement'>> = {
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
  seed: restartPrograms,
  usageMetrics: restartPrograms,
  packs: newFiles,
  builds: newImage,
  directory: { ...replace, nodes: 'commands without files or an image' },
  strategy: replacePeers,
  sources: {
    ...replacePeers,
    part: 'strategy',
    value: ({ spec, member }) => member.strategy && spec.sources?.[member.strategy],
  },
  reputation: replacePeers,
  seedForMs: replacePeers,
  uploadBytesPerSecond: { ...replacePeers, value: ({ spec, slot }) => uploadLimitOf(spec, slot) },
  downloadBytesPerSecond: replacePeers,
  network: ofNetwork,
  shaping: ofNetwork,
  graceMs: ofTiming,
  leaseMs: ofTiming,
  reportIntervalMs: ofTiming,
  orphanMs: ofTiming,
  ephemeral: ofRuns,
  powerCuts: ofRuns,
  upgradeImages: ofRuns,
  watches: ofRuns,
  capture: ofRuns,
  entryLog: ofRuns,
};

const placement: Rows<ClusterSpec['placement']> = {
  instanceTypes: newTypes,
  zones: refuse('The address of a node belongs to its zone.'),
};

const group: Rows<NonNullable<ClusterSpec['groups']>[string]> = {
  count: resize,
  after: atOnce,
  stopGracePeriodMs: atOnce,
  minReadyMs: atOnce,
  // `changesOf` compares the size with that of the disk, which never shrinks.
  disk: { effect: 'grow' },
  maxUnavailable: atOnce,
  command: restart,
  env: restart,
  files: newFiles,
  // A node that needs more time to catch up must not start again for that, so `within` applies at once.
  ready: { ...restart, value: ({ member }) => ({ ...member.ready, withinMs: 0 }) },
  scrape: restart,
  metrics: restart,
  region: restart,
  image: newImage,
  build: newImage,
  instanceTypes: newTypes,
  // A machine reads its secrets once. The source of a local one is a path that starts in `directory`.
  secrets: { ...replace, value: ({ spec, member }) => member.secrets && [member.secrets, spec.directory] },
  user: replace,
  nat: replace,
  strategy: replace,
  params: replace,
  uploadBytesPerSecond: replace,
  client: ofSwarm,
  attack: ofSwarm,
  identities: ofSwarm,
  subnets: ofSwarm,
};

/** The rows for the spec's own fields, for those of `placement`, and for those of each group. */
export const changeTable = { cluster, placement, group };

/** A difference between a node and its spec, and the cheapest action that ends it. */
export interface NodeChange {
  readonly part: string;
  readonly effect: RollingChange['effect'];
}

/** A cache by the old spec. An update compares all nodes in each step, and the nodes of one group have the same answer. */
const knownChanges = new WeakMap<ClusterSpec, { after: ClusterSpec; byGroup: Map<string, NodeChange[]> }>();

/** The changes that a slot needs to get from one spec to another. Both specs need the roster (see `groupingOf`). */
export function nodeChanges(before: ClusterSpec, after: ClusterSpec, slot: string): readonly NodeChange[] {
  if (before === after || !describesSlot(after, slot)) return [];
  if (knownChanges.get(before)?.after !== after) knownChanges.set(before, { after, byGroup: new Map() });
  const { byGroup } = knownChanges.get(before)!;
  const key = groupOf(after, slot) ?? prefixOf(slot);
  const described = (spec: ClusterSpec) => ({ spec, slot, member: memberOf(spec, slot) ?? {} });
  if (!byGroup.has(key)) byGroup.set(key, compareNodes(described(before), described(after)));
  return byGroup.get(key)!;
}

/** False for a program whose group is not in the spec. */
export function describesSlot({ groups = {} }: ClusterSpec, slot: string): boolean {
  return !runsProgram(slot) || Object.hasOwn(groups, prefixOf(slot));
}

function compareNodes(before: DescribedNode, after: DescribedNode): NodeChange[] {
  const compare = (
    rows: Record<string, FieldChange>,
    fieldsOf: (node: DescribedNode) => object | undefined,
  ) =>
    Object.entries(rows).flatMap(([field, row]) => {
      if (row.effect !== 'restart' && row.effect !== 'replace') return [];
      if (row.nodes !== undefined && !nodeSets[row.nodes](after)) return [];
      const { value = (node) => fieldOf(fieldsOf(node), field), part = fileField(field).name } = row;
      if (isSame(value(before), value(after))) return [];
      return { part, effect: runsProgram(after.slot) ? row.effect : 'replace' };
    });
  return [
    ...compare(cluster, ({ spec }) => spec),
    ...compare(placement, ({ spec }) => spec.placement),
    ...compare(group, ({ member }) => member),
  ];
}

/** A field in which two specs differ. `path` has the names that files use. */
interface SpecChange {
  readonly path: string;
  readonly change: FieldChange;
}

/** The changes that depend on more than one field, and that a running cluster refuses. */
export const fixedShapes = {
  ring: refuse('A cluster cannot gain or lose its ring, so `bootstrap` cannot change to or from 0.'),
  groups: refuse('Only groups of programs can come and go.'),
  swarm: refuse(
    'The number of attackers is fixed, and the count of another client cannot change to or from 0.',
  ),
  disk: refuse('A group cannot change to or from `disk: none`, so use a group with another name.'),
  graph: refuse('The nodes of a topology are fixed, unless it is random.'),
};

/** Compares two specs. The result is the same in both directions, so the reverse of an accepted change is accepted too. */
export function specChanges(before: ClusterSpec, after: ClusterSpec): SpecChange[] {
  const changes = [
    ...changedFields(cluster, before, after, ''),
    ...changedFields(placement, before.placement, after.placement, 'placement.'),
    ...Object.keys({ ...before.groups, ...after.groups }).flatMap((name) =>
      groupChanges(before, after, name),
    ),
  ];
  if (!before.bootstrap !== !after.bootstrap) changes.push({ path: 'bootstrap', change: fixedShapes.ring });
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
  return changedFields(group, before.groups![name], after.groups![name], `${path}.`);
}

/** Skep derives these fields from other fields of the user's file. */
const namesInFiles: Record<string, string> = { packs: 'files', builds: 'build' };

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
