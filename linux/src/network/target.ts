/** The interfaces of this folder. kernel-network.ts implements `KernelTarget`, and helper.ts `NetworkHelper`. */

import type { Address, Conditions, PathConditions } from '@skep/host';
import type { MountedFolder, StartFolder } from './start-folder.ts';

export type NatKind = 'full-cone' | 'restricted' | 'port-restricted' | 'symmetric';

export interface Nat {
  readonly kind: NatKind;
  /** A TCP port that stays reachable from outside. */
  readonly openPort: number;
}

/** A pcap file for the packets of a node. skep-network-helper/capture.py says how it reports missing ones. */
export interface Capture {
  readonly path: string;
  readonly maxBytes: number;
}

export interface KernelFacts {
  readonly release: string;
  /** The algorithm for TCP. */
  readonly congestionControl: string;
  readonly delay: 'netem' | 'nfqueue';
}

/** The public addresses and the open ports that the rules of a node must cover. */
export interface PublicNetwork {
  /** The public address of each node, by its private one. */
  readonly publicHosts: Readonly<Record<string, string>>;
  /** The ports at which outsiders reach this node. */
  readonly openPorts: readonly {
    readonly protocol: 'tcp' | 'udp';
    readonly first: number;
    readonly last: number;
  }[];
}

/** The rules in the node's own network namespace. */
export interface KernelTarget {
  readonly facts?: KernelFacts;
  /** Resolves if the rules stop working, or if a call fails that changes or reads them. */
  readonly lost: Promise<Error>;
  setConditions(conditions: Conditions): Promise<void>;
  /** Lets the conditions reach these addresses and ports too. Counters and resets then treat both addresses of a node as one. */
  setPublicNetwork(network: PublicNetwork): Promise<void>;
  counters(): Promise<Counters>;
  /** Counts the packets that the node sends on those of `paths` that have ports. `id` has only digits. */
  countSent(id: string, paths: readonly PathConditions[]): Promise<PacketCounter>;
  /** This includes the broadcast address of the node's subnet, also of one that it has left. */
  isMulticastOrBroadcast(host: string): boolean;
  /** Without power, the node sends and receives nothing. */
  setPower(hasPower: boolean): Promise<void>;
  /** Replaces the address at which other nodes reach this one. */
  moveTo(address: string): Promise<void>;
  /** Resets the open TCP connections with these addresses. `left` counts those that the kernel could not reset. */
  resetConnections(hosts: readonly string[]): Promise<ResetCounts>;
}

export interface PacketCounter {
  read(): Promise<number>;
  close(): Promise<unknown>;
}

export type ResetCounts = Record<'reset' | 'left', number>;

/** The bytes since the machine started, by the address of the other end. */
export interface Counters extends Record<'sent' | 'received', Record<string, number>> {
  /** The packets that the queue for delays without netem has dropped. */
  readonly overflows?: number;
  /** Entry i counts the packets that have left that queue about 2^(i/4) - 1 ms late. */
  readonly lateness?: number[];
}

/** The delay and the jitter of a class of packets, in milliseconds. */
export type DelayClass = readonly [delayMs: number, jitterMs: number];

export type Tool = 'ip' | 'tc' | 'nft' | 'iptables-restore';

/** A request to the network helper. skep-network-helper/server.py is the other end. */
export type HelperRequest =
  // Runs a tool with these commands. The answer has its `output`.
  | { tool: Tool; input: string }
  // The answer has the `Counters`.
  | { counters: true }
  // Sets the classes of the queue that delays packets. The first class has the mark 1.
  | { delays: readonly DelayClass[] }
  // Makes the router send the packets for a new address to this node, and drop those for the old one.
  | { reroute: readonly [from: string, to: string] }
  // Resets the TCP connections with these addresses. The answer has the `ResetCounts`.
  | { reset: readonly string[] }
  // Deletes the mappings of the node's NAT.
  | { forgetConnections: true }
  // Applies the later requests to the network of this process. `link` is the router's device that leads there.
  | { enter: { pid: number; link: string } }
  // Removes the node's own files from /run and /dev/shm.
  | { emptyMemory: true }
  // See `StartFolder`.
  | { startFolder: Parameters<StartFolder['mount']>[0] & { pid: number; layers: string } }
  | { refreshStartFolder: true }
  // Gives the node of this process its own /tmp, /run and /dev/shm. The answer has those that stay `shared`, with the reasons.
  | { separate: { pid: number; layers: string; shared: readonly string[] } }
  // Relays each connection from one address to another. A text is the path of a Unix socket.
  | { forward: readonly [from: Address | string, to: Address | string] }
  // Appends the packets that `captureRules` log to a pcap file, until the connection closes.
  | { capture: Capture }
  // Fails if nothing listens at this address.
  | { connect: Address };

/** Each request has only its own fields in the answer. */
interface HelperAnswer extends Counters, Partial<ResetCounts> {
  readonly output: string;
  readonly startFolder?: MountedFolder;
  readonly shared?: Readonly<Record<string, string>>;
}

/** The program that has the capability NET_ADMIN. */
export interface NetworkHelper {
  /** Rejects with the helper's message if the request fails. */
  ask(request: HelperRequest): Promise<HelperAnswer>;
  /** Resolves when the helper has ended. */
  readonly lost: Promise<Error>;
}
