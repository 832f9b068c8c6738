/**
 * The abilities of each kind of node and of cluster. Ask these tables for the ability that you need, instead of
 * comparing kinds. This file imports no schemas, which keeps zod out of the dashboard.
 */
import type { Role } from './identity.ts';
import { prefixOf } from './slot-names.ts';

export interface NodeKind {
  /** The word for such a node in messages. */
  readonly noun: string;
  /** Whether it runs Skep's BitTorrent engine, with its port, its DHT, its reputation table and its self-tests. */
  readonly hasEngine: boolean;
  /** Whether it seeds and downloads files. */
  readonly sharesFiles: boolean;
  /** What a crash, a pause or a restart hits. A fault that hits a program leaves its machine running. */
  readonly faultTarget: 'machine' | 'program' | 'nothing';
  /** Whether its agent only watches it. Network faults then spare the reports, and silence is no sign of death. */
  readonly isOnlyWatched: boolean;
}

const skepNode = {
  hasEngine: true,
  sharesFiles: false,
  faultTarget: 'machine',
  isOnlyWatched: false,
} as const;

export const nodeKinds = {
  bootstrap: { ...skepNode, noun: 'bootstrap node' },
  index: { ...skepNode, noun: 'index node' },
  peer: { ...skepNode, noun: 'peer', sharesFiles: true },
  program: {
    noun: 'node',
    hasEngine: false,
    sharesFiles: false,
    faultTarget: 'program',
    isOnlyWatched: true,
  },
  /** Faults and events name the control API like a node. */
  controlApi: { ...skepNode, noun: 'node', hasEngine: false, faultTarget: 'nothing' },
} as const satisfies Record<string, NodeKind>;

/** The kind of a node, by its name. The node of a program is named after its group, such as `redis-1`. */
export function kindOf(node: string): NodeKind {
  if (node === 'control-api') return nodeKinds.controlApi;
  const prefix = prefixOf(node);
  const isRole = prefix === 'bootstrap' || prefix === 'index' || prefix === 'peer';
  return isRole ? nodeKinds[prefix] : nodeKinds.program;
}

/** Those of the nodes whose machines a fault hits, or those whose programs it hits. */
export function nodesHitIn(target: 'machine' | 'program', nodes: readonly string[]): string[] {
  return nodes.filter((node) => kindOf(node).faultTarget === target);
}

/** Whether a slot runs a program of the user's. Use it only where you need the program itself. */
export const runsProgram = (slot: string): boolean => kindOf(slot) === nodeKinds.program;

/** Whether a slot is a peer that seeds and downloads. */
export const isTorrentPeer = (slot: string): boolean => kindOf(slot).sharesFiles;

export interface ClusterKind {
  /** Whether a ring elects a leader, which replaces dead nodes. Otherwise the control API's watchdog does that. */
  readonly electsLeader: boolean;
  /** Whether any node runs Skep's engine. Torrents, self-tests and Skep's own metrics need one. */
  readonly hasEngine: boolean;
  /** The roles that its nodes can have. */
  readonly roles: readonly Role[];
  /** The word for its nodes of the role `peer`. */
  readonly peerNoun: string;
}

export const clusterKinds = {
  withRing: { electsLeader: true, hasEngine: true, roles: ['bootstrap', 'index', 'peer'], peerNoun: 'peer' },
  /** Only a cluster whose peers all run programs can do without a ring. */
  withoutRing: { electsLeader: false, hasEngine: false, roles: ['peer'], peerNoun: 'node' },
} as const satisfies Record<string, ClusterKind>;

export function clusterKindOf({ bootstrap }: { readonly bootstrap: number }): ClusterKind {
  return bootstrap === 0 ? clusterKinds.withoutRing : clusterKinds.withRing;
}

/** Whether a group's peers run a program of the user's. A BitTorrent client is not such a program. */
export function isProgram(group: { client?: unknown } & CommandSource): boolean {
  return group.client === undefined && hasOwnCommand(group);
}

type CommandSource = { command?: unknown; image?: unknown; build?: unknown };

/** Whether a group runs the user's code, as a program or as a `custom` client. An image may bring the command. */
export function hasOwnCommand({ command, image, build }: CommandSource): boolean {
  return (command ?? image ?? build) !== undefined;
}

/** Whether any group runs a program. */
export function hasPrograms({
  groups = {},
}: {
  readonly groups?: Readonly<Record<string, Parameters<typeof isProgram>[0]>> | undefined;
}): boolean {
  return Object.values(groups).some(isProgram);
}
