/**
 * The traits of each role, and of clusters with and without a ring. Ask these tables for the trait that you need, instead of
 * comparing roles. This file imports no schemas, which keeps zod out of the dashboard.
 */
import type { Role } from './identity.ts';
import { countsByRole, type Layout } from './layout.ts';
import { roleOf } from './slot-names.ts';

export interface RoleTraits {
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

export const roleTraits = {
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
} as const satisfies Record<Role | 'controlApi', RoleTraits>;

/** The traits of a node's role, by the name of the node. */
export function traitsOf(node: string): RoleTraits {
  return node === 'control-api' ? roleTraits.controlApi : roleTraits[roleOf(node)];
}

/** Those of the nodes whose machines a fault hits, or those whose programs it hits. */
export function nodesHitIn(target: 'machine' | 'program', nodes: readonly string[]): string[] {
  return nodes.filter((node) => traitsOf(node).faultTarget === target);
}

/** Whether a slot runs a program of the user's. Use it only where you need the program itself. */
export const runsProgram = (slot: string): boolean => traitsOf(slot) === roleTraits.program;

/** Whether a slot is a peer, which seeds and downloads. */
export const isTorrentPeer = (slot: string): boolean => traitsOf(slot).sharesFiles;

export interface ClusterKind {
  /** Whether a ring elects a leader, which replaces dead nodes. Otherwise the control API's watchdog does that. */
  readonly electsLeader: boolean;
  /** Whether any node runs Skep's engine. Torrents, self-tests and Skep's own metrics need one. */
  readonly hasEngine: boolean;
  /** The roles that its nodes can have. */
  readonly roles: readonly Role[];
  /** The word for its peers and programs together. */
  readonly peerNoun: string;
}

export const clusterKinds = {
  withRing: {
    electsLeader: true,
    hasEngine: true,
    roles: ['bootstrap', 'index', 'peer', 'program'],
    peerNoun: 'peer',
  },
  /** Only a cluster whose nodes all run programs can do without a ring. */
  withoutRing: { electsLeader: false, hasEngine: false, roles: ['program'], peerNoun: 'node' },
} as const satisfies Record<string, ClusterKind>;

export function clusterKindOf(spec: Layout): ClusterKind {
  const bootstrap = spec.bootstrap ?? countsByRole(spec).bootstrap;
  return bootstrap === 0 ? clusterKinds.withoutRing : clusterKinds.withRing;
}

/** Whether a node does the cluster's work, as a peer or as a program. The other nodes only serve those. */
export const isPeerOrProgram = (role: Role | undefined): boolean => role === 'peer' || role === 'program';
