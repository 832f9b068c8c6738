/**
 * IPv4 and IPv6 are separate DHTs, each with its own id, routing table and peers (BEP 32). This class joins those
 * that the socket serves, and runs every lookup in all of them.
 */

import type { Address, Host, UdpSocket } from '@skep/host';
import {
  type BencodeDict,
  BencodeError,
  bytesOf,
  decodeBencode,
  dictOf,
  encodeBencode,
} from '../../wire/bencode.ts';
import { bindId, isBoundTo } from './bound-id.ts';
import { BUCKET_SIZE, type Contact, readContacts, writeContacts } from './contact.ts';
import { DhtNode, type Question } from './dht-node.ts';
import { type Family, familyOf } from './endpoint.ts';
import { Guests } from './guests.ts';
import { Joining } from './joining.ts';
import { type KrpcResponse, listedContacts } from './krpc.ts';
import { checkedLookup } from './lookups/checked-lookup.ts';
import type { Candidate } from './lookups/lookup.ts';
import type { LookupTask } from './lookups/running-lookup.ts';
import { ID_LENGTH, randomIdSharingPrefix, randomNodeId } from './node-id.ts';
import type { DhtOptions } from './options.ts';
import type { RateLimits } from './rate-limiter.ts';
import { ItemStore } from './storage/item-store.ts';

/** The answers of the DHT nodes that were asked to store a peer or an item. */
export interface StoreResult {
  /** Number of nodes that stored the entry. */
  readonly accepted: number;
  /** The errors of the nodes that rejected it. BEP 44 uses 301 for a `cas` mismatch and 302 for an old `seq`. */
  readonly errors: readonly { readonly code: number; readonly message: string }[];
}

const defaultRateLimits: RateLimits = {
  queriesPerSecond: 50,
  hostFactor: 20,
  burstSeconds: 4,
  answerBytesPerSecond: 32 * 1024,
};

const MAX_RESTORED_NODES = 128;

interface Network {
  readonly node: DhtNode;
  readonly joining: Joining;
  /** The nodes from the snapshot. */
  readonly restored: readonly Contact[];
}

export class Networks {
  /** IPv4 first. */
  readonly nodes: readonly DhtNode[];
  readonly items: ItemStore;
  readonly guests: Guests | undefined;
  readonly #host: Host;
  readonly #networks: readonly Network[];

  constructor({ host, socket }: { host: Host; socket: UdpSocket }, options: DhtOptions) {
    this.#host = host;
    this.items = new ItemStore(host);
    this.guests = options.guests && new Guests(options.guests, host.clock.now());
    const { local } = socket;
    const families: Family[] = local.host === '::' ? [4, 6] : [familyOf(local.host)];
    const saved = readSnapshot(options.snapshot);
    const rateLimits =
      options.rateLimits === undefined ? defaultRateLimits : { ...defaultRateLimits, ...options.rateLimits };
    const tableOf = (family: Family) => this.nodes[families.indexOf(family)]?.table;
    this.#networks = families.map((family) => {
      const nodeId =
        (options.nodeId && new Uint8Array(options.nodeId)) ??
        firstId(host, bytesOf(saved?.get(`id${family}`)), local.host);
      const node = new DhtNode(
        { host, socket, items: this.items, guests: this.guests, tableOf, onNewId: () => joining.restart() },
        {
          family,
          nodeId,
          hasFixedId: options.nodeId !== undefined,
          enforcesIds: options.enforceNodeIds ?? false,
          readOnly: options.readOnly ?? false,
          rateLimits,
          peerStore: options.peerStore,
          watchLookup: options.watchLookup,
        },
      );
      const listed = bytesOf(saved?.get(`nodes${family}`)) ?? noNodes;
      const restored = readContacts(listed, family, MAX_RESTORED_NODES);
      const joining: Joining = new Joining(
        {
          clock: host.clock,
          random: host.random,
          node,
          onResponse: (response) => this.#introduce(response, family),
        },
        options.bootstrap.filter(
          ({ host, port }) => familyOf(host) === family && (port !== local.port || host !== local.host),
        ),
        restored.map(({ address }) => address),
      );
      return { node, joining, restored };
    });
    this.nodes = this.#networks.map(({ node }) => node);
  }

  /** The node for the family of an IP address. A socket with one family cannot reach the other, so its queries fail. */
  nodeFor(host: string): DhtNode {
    return this.nodes[this.nodes.length > 1 && familyOf(host) === 6 ? 1 : 0]!;
  }

  join(): void {
    for (const { joining } of this.#networks) joining.start();
  }

  addHints(addresses: readonly Address[]): void {
    for (const { node, joining } of this.#networks) {
      const hints = addresses.filter(({ host }) => familyOf(host) === node.family && node.mayAsk(host));
      if (hints.length > 0) joining.addHints(hints);
    }
  }

  startAddresses(): Address[] {
    return this.#networks.flatMap(({ joining }) => joining.drawSeeds());
  }

  /** Calls `callback` asynchronously once any table has a node. Returns a function that cancels the wait. */
  whenJoined(callback: () => void): () => void {
    const cancel = cancelAll(
      this.#networks.map(({ joining }) =>
        joining.whenJoined(() => {
          cancel();
          callback();
        }),
      ),
    );
    return cancel;
  }

  /** Runs a lookup in each family. `onDone` receives the nearest nodes of all. Returns a function that cancels it. */
  lookup(task: LookupTask): () => void {
    const found: Candidate[][] = [];
    const onDone = (nearest: Candidate[]): void => {
      if (found.push(nearest) === this.#networks.length) task.onDone(found.flat());
    };
    return cancelAll(
      this.#networks.map(({ node, joining }) =>
        checkedLookup(node, { ...task, seeds: joining.seeds(), onDone }),
      ),
    );
  }

  /** Sends an announcement or an item to each node that gave us a token. */
  store(
    nearest: readonly Candidate[],
    questionOf: (token: Uint8Array) => Question,
    onDone: (result: StoreResult) => void,
  ): void {
    const withToken = nearest.filter(({ token }) => token !== undefined);
    const errors: StoreResult['errors'][number][] = [];
    let pending = withToken.length;
    let accepted = 0;
    if (pending === 0) onDone({ accepted, errors });
    for (const { address, token } of withToken)
      this.nodeFor(address.host).ask(address, questionOf(token!), (response, error) => {
        if (response !== undefined) accepted++;
        if (error !== undefined) errors.push({ code: error.code, message: error.message });
        if (--pending === 0) onDone({ accepted, errors });
      });
  }

  /** Expires stored entries and refreshes the routing tables. Call it once a minute. */
  maintain(): void {
    const { clock, random } = this.#host;
    const nowMs = clock.now();
    this.items.expire(nowMs);
    for (const { node, joining } of this.#networks) {
      node.peers.expire(nowMs);
      joining.check();
      for (const depth of node.table.takeStaleBuckets(nowMs)) {
        const target = randomIdSharingPrefix(random, node.table.ownId, depth);
        node.lookup({ target, method: 'find_node', seeds: joining.seeds(), onDone: () => {} });
      }
    }
  }

  /** A small table also keeps the restored nodes. Otherwise one start without a network would erase them. */
  snapshot(): Uint8Array {
    const fields = new Map<string, Uint8Array>();
    for (const { node, restored } of this.#networks) {
      const { table, family } = node;
      fields.set(`id${family}`, table.ownId);
      const contacts = [...table.contacts(), ...(table.hasAtLeast(BUCKET_SIZE) ? [] : restored)];
      fields.set(`nodes${family}`, writeContacts(contacts, family));
    }
    return encodeBencode(fields);
  }

  close(): void {
    for (const { node, joining } of this.#networks) {
      joining.close();
      node.close();
    }
  }

  /** Lets a family without nodes join through the nodes that the other family's response lists for it. */
  #introduce(response: KrpcResponse, from: Family): void {
    for (const { node, joining } of this.#networks) {
      if (node.family === from || node.table.hasAtLeast(1)) continue;
      const hints = listedContacts(response, node.family).map(({ address }) => address);
      if (hints.length > 0) joining.addHints(hints);
    }
  }
}

const noNodes = new Uint8Array(0);

function cancelAll(cancels: readonly (() => void)[]): () => void {
  return () => {
    for (const cancel of cancels) cancel();
  };
}

/** A node that listens on a public address knows its external address without a vote. */
function firstId({ random }: Host, saved: Uint8Array | undefined, localHost: string): Uint8Array {
  const id = saved?.length === ID_LENGTH ? new Uint8Array(saved) : randomNodeId(random);
  return localHost === '0.0.0.0' || isBoundTo(id, localHost) ? id : bindId(id, localHost);
}

function readSnapshot(bytes: Uint8Array | undefined): BencodeDict | undefined {
  try {
    return bytes && dictOf(decodeBencode(bytes).value);
  } catch (error) {
    if (error instanceof BencodeError) return undefined;
    throw error;
  }
}

/** Removes the ids from a snapshot, so that several nodes can start from it at once. */
export function withoutIds(snapshot: Uint8Array): Uint8Array {
  const saved = readSnapshot(snapshot);
  return encodeBencode({ nodes4: bytesOf(saved?.get('nodes4')), nodes6: bytesOf(saved?.get('nodes6')) });
}
