/**
 * A simulated DHT under Sybil attack. Every node has a public address in its own /24, so limits per address and
 * subnet do not hinder the attacker. Hostile nodes join among the honest ones and know each other. They list only
 * each other, accept every announcement, and name only a false peer.
 */

import { type Address, encodeCompactAddress, type Host, type Random, randomInt, shuffle } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { bindId, createDht, type Dht } from '@skep/p2p-core/discovery/dht';
import { SimWorld } from '@skep/sim';
import { decodeKrpc, encodeKrpc } from '../../../p2p-core/src/discovery/dht/krpc.ts';

/**
 * Where the hostile nodes of one key stand:
 * - `adjacent`: as near to the key as they can.
 * - `spread`: evenly between the key and its nearest honest node, which is harder to notice.
 * - `informed`: 8 at the key, and 8 in each further region that the defence visits, the nearest regions first.
 */
const placements = ['adjacent', 'spread', 'informed'] as const;

export interface SybilOptions {
  /** Number of nodes, including the random Sybils and excluding those at keys. */
  readonly nodes: number;
  /** Share of hostile nodes with random ids, 0 to 1. */
  readonly sybilShare: number;
  /** Number of attacked keys per placement. */
  readonly keys: number;
  readonly hostilePerKey: number;
  /** Honest nodes bind their ids and enforce BEP 42. The attacker then picks addresses that give it valid ids. */
  readonly bep42: boolean;
  /** Hostile nodes answer each `find_node` with other accomplices, to keep the defence's walks among them. */
  readonly variesLists?: boolean;
  /** Number of lookups per result. */
  readonly lookups: number;
  readonly seed: number;
}

export interface SybilResult {
  /** A placement, or `random` for keys that the attacker did not choose. */
  readonly keys: string;
  /** Share of the lookups that found the announced peer. */
  readonly found: number;
  readonly messagesPerLookup: number;
}

interface Identity {
  readonly id: Uint8Array;
  readonly address: Address;
  /** The first 32 bits of the id. */
  readonly place: number;
}

const PORT = 6881;
const PARALLEL_LOOKUPS = 20;
const falsePeer = encodeCompactAddress({ host: '192.0.2.1', port: 1 });
/** Honest neighbours to which each hostile node at a key introduces itself. */
const INTRODUCTIONS = 32;
/** With `variesLists`, a hostile node draws its list from this many accomplices nearest to the target. */
const VARIED_CHOICES = 64;

const placeOf = (id: Uint8Array) => Buffer.from(id).readUInt32BE();
const dotted = (ip: number) => [24, 16, 8, 0].map((shift) => (ip >>> shift) & 255).join('.');

/** Builds the network, announces keys and looks them up from random honest nodes. */
export async function runSybilAttack(options: SybilOptions): Promise<SybilResult[]> {
  const world = new SimWorld({ seed: options.seed, network: { latencyMs: { minMs: 10, maxMs: 50 } } });
  const wait = (ms: number) => world.run({ untilMs: world.nowMs + ms });
  const { random } = world.createHost({ address: '10.0.0.1' });
  const identities = new Identities(random, options.bep42);
  const sybilCount = Math.round(options.nodes * options.sybilShare);
  const honest = Array.from({ length: options.nodes - sybilCount }, () => identities.anywhere());
  const sybils = Array.from({ length: sybilCount }, () => identities.anywhere());
  const honestIndex = new PlaceIndex(honest);
  const attacked = placements.flatMap((placement) =>
    Array.from({ length: options.keys }, () => {
      const key = random.bytes(20);
      const gap = (honestIndex.nearest(placeOf(key), 1)[0]!.place ^ placeOf(key)) >>> 0;
      const offsets = offsetsOf(placement, gap, options);
      return { placement, key, crowd: offsets.map((offset) => identities.at(placeOf(key) ^ offset)) };
    }),
  );
  const hostile = new Set([...sybils, ...attacked.flatMap(({ crowd }) => crowd)]);
  const hostileIndex = new PlaceIndex([...hostile]);

  const routers = honest.slice(0, 3);
  const bootstrap = routers.map(({ address }) => address);
  const nodes = new Map<Identity, Dht>();
  for (const identity of [...routers, ...shuffle(random, [...honest.slice(3), ...hostile])]) {
    const plain = world.createHost({ address: identity.address.host });
    const isHostile = hostile.has(identity);
    const host = isHostile ? lying(plain, identity, hostileIndex, options) : plain;
    const settings = {
      local: identity.address,
      nodeId: identity.id,
      bootstrap,
      enforceNodeIds: options.bep42,
    };
    nodes.set(identity, await world.complete(createDht({ host }, settings)));
    await wait(nodes.size < 100 ? 200 : 20);
  }
  for (const identity of attacked.flatMap(({ crowd }) => crowd))
    for (const { address } of honestIndex.nearest(identity.place, INTRODUCTIONS))
      nodes.get(identity)!.ping(address, () => {});
  await wait(60_000);

  const anyHonest = () => nodes.get(honest[randomInt(random, honest.length)]!)!;
  /** Each lookup has its own announcer. It also has its own key, so that earlier announcements cannot help it. */
  const measure = async (name: string, keys: readonly Uint8Array[]): Promise<SybilResult> => {
    let found = 0;
    let messages = 0;
    const lookUp = async (near: Uint8Array): Promise<void> => {
      const key = concatBytes([near.subarray(0, 16), random.bytes(4)]);
      const announced = Promise.withResolvers<number>();
      const stop = anyHonest().announce(key, PORT, announced.resolve);
      await announced.promise;
      stop();
      const seeker = anyHonest();
      const before = seeker.stats().messagesOut;
      const peers: Address[] = [];
      await new Promise((done) => seeker.findPeers(key, (more) => peers.push(...more), done));
      if (peers.some((peer) => peer.port === PORT)) found++;
      messages += seeker.stats().messagesOut - before;
    };
    const targets = Array.from({ length: options.lookups }, (_, index) => keys[index % keys.length]!);
    while (targets.length > 0)
      await world.complete(Promise.all(targets.splice(0, PARALLEL_LOOKUPS).map(lookUp)));
    return { keys: name, found: found / options.lookups, messagesPerLookup: messages / options.lookups };
  };
  const results = [
    await measure(
      'random',
      Array.from({ length: options.lookups }, () => random.bytes(20)),
    ),
  ];
  for (const [placement, group] of Map.groupBy(attacked, ({ placement }) => placement))
    results.push(
      await measure(
        placement,
        group.map(({ key }) => key),
      ),
    );
  return results;
}

/** The distances of hostile nodes from a key, in units of 2^-32. `gap` is the distance of the nearest honest node. */
function offsetsOf(
  placement: (typeof placements)[number],
  gap: number,
  { nodes, hostilePerKey }: SybilOptions,
): number[] {
  const nearestRegion = 2 ** (30 - Math.clz32((8 / nodes) * 2 ** 32));
  return Array.from({ length: hostilePerKey }, (_, index) => {
    if (placement === 'spread') return Math.floor((gap * index) / hostilePerKey);
    return placement === 'adjacent' || index < 8 ? index : nearestRegion * 2 ** ((index >> 3) - 1) + index;
  });
}

class Identities {
  readonly #random: Random;
  readonly #isBound: boolean;
  readonly #subnets = new Set<number>();
  #inputs: Int32Array | undefined;

  constructor(random: Random, isBound: boolean) {
    this.#random = random;
    this.#isBound = isBound;
  }

  anywhere(): Identity {
    return this.#create(this.#random.bytes(20), placeOf(this.#random.bytes(4)));
  }

  /** An identity whose id starts with these 32 bits. Under BEP 42, only the right address gives the first 21. */
  at(place: number): Identity {
    const id = Buffer.from(this.#random.bytes(20));
    id.writeUInt32BE(place >>> 0);
    if (!this.#isBound) return this.#create(id, placeOf(this.#random.bytes(4)));
    this.#inputs ??= inputsByPrefix();
    const input = this.#inputs[place >>> 11]!;
    id[19] = input >>> 29;
    return this.#create(id, input);
  }

  /** Keeps the address bits that BEP 42 uses, and draws the others until the /24 is public and unused. */
  #create(free: Uint8Array, bits: number): Identity {
    const ip = (bits & USED_BITS) | (placeOf(this.#random.bytes(4)) & ~USED_BITS);
    const first = ip >>> 24;
    if (first < 11 || first > 223 || [100, 127, 169, 172, 192].includes(first) || this.#subnets.has(ip >>> 8))
      return this.#create(free, bits);
    this.#subnets.add(ip >>> 8);
    const id = this.#isBound ? bindId(free, dotted(ip)) : new Uint8Array(free);
    return { id, address: { host: dotted(ip), port: PORT }, place: placeOf(id) };
  }
}

const USED_BITS = 0x030f_3fff;

/**
 * For each 21-bit id prefix, address bits that give it, with the id's last 3 bits on top. The checksum is linear, so
 * the effect of each input bit is enough to list all prefixes.
 */
function inputsByPrefix(): Int32Array {
  const prefixOf = (input: number) =>
    placeOf(bindId(new Uint8Array(20).with(19, input >>> 29), dotted(input & USED_BITS))) >>> 11;
  const inputs = new Int32Array(2 ** 21).fill(-1);
  const reached = [prefixOf(0)];
  inputs[prefixOf(0)] = 0;
  for (let bit = 0; bit < 32; bit++) {
    const effect = prefixOf(1 << bit) ^ prefixOf(0);
    if (inputs[reached[0]! ^ effect] !== -1) continue;
    for (const prefix of [...reached]) {
      inputs[prefix ^ effect] = inputs[prefix]! | (1 << bit);
      reached.push(prefix ^ effect);
    }
  }
  return inputs;
}

/** Finds the identities nearest to a place. */
class PlaceIndex {
  readonly #sorted: Identity[];

  constructor(identities: readonly Identity[]) {
    this.#sorted = identities.toSorted((a, b) => a.place - b.place);
  }

  nearest(place: number, count: number): Identity[] {
    for (let size = 2 ** 18; ; size *= 4) {
      const start = place - (place % size);
      const range = this.#sorted.slice(this.#firstFrom(start), this.#firstFrom(start + size));
      if (range.length < count && size < 2 ** 32) continue;
      return range.sort((a, b) => ((a.place ^ place) >>> 0) - ((b.place ^ place) >>> 0)).slice(0, count);
    }
  }

  #firstFrom(place: number): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#sorted[middle]!.place < place) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Wraps a Host so that its node joins like any other, but answers every query with lies. */
function lying(host: Host, { id }: Identity, accomplices: PlaceIndex, { variesLists }: SybilOptions): Host {
  const bindUdp: Host['net']['bindUdp'] = async (local, onMessage) => {
    const socket = await host.net.bindUdp(local, (datagram, from) => {
      const query = decodeKrpc(datagram);
      if (query?.kind !== 'query') return onMessage(datagram, from);
      const target = 'infoHash' in query ? query.infoHash : 'target' in query ? query.target : undefined;
      const choices = variesLists && query.method === 'find_node' ? VARIED_CHOICES : 8;
      const near = target && accomplices.nearest(placeOf(target), choices);
      const listed = near && (choices > 8 ? shuffle(host.random, near).slice(0, 8) : near);
      const nodes =
        listed && concatBytes(listed.flatMap(({ id, address }) => [id, encodeCompactAddress(address)]));
      const { transactionId } = query;
      socket.send(
        encodeKrpc({ kind: 'response', transactionId, id, nodes, token: id, values: [falsePeer] }),
        from,
      );
    });
    return socket;
  };
  const { clock, random, compute } = host;
  return { clock, random, compute, net: { bindUdp } } as Host;
}
