import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes, toHex } from '../../bytes.ts';
import { formatAddress } from '../../host/address.ts';
import type { Address } from '../../host/host.ts';
import { unpackEndpoint } from './endpoint.ts';
import { randomIdSharingPrefix, readIdWords, sharedPrefixBits } from './node-id.ts';
import { BUCKET_SIZE, QUESTIONABLE_AFTER_MS, RoutingTable } from './routing-table.ts';
import { seededRandom } from './testing/world.ts';

const ownId = new Uint8Array(20);
const random = seededRandom(5);
const at = (index: number): Address => ({ host: `10.1.${index >> 8}.${index & 255}`, port: 7000 });
/** An id in bucket 0, which never splits once a second bucket exists. */
const far = (): Uint8Array => randomIdSharingPrefix(random, ownId, 0);

/** A table whose bucket 0 holds nodes 0 to 7. Node i was last seen at i ms. */
function fullFarBucket(): { table: RoutingTable; ids: Uint8Array[] } {
  const table = new RoutingTable(ownId, 0);
  const ids = Array.from({ length: BUCKET_SIZE }, far);
  for (const [index, id] of ids.entries()) table.recordResponse(id, at(index), index);
  return { table, ids };
}

/** The nodes that a lookup would start from, closest first. */
function queryable(
  table: RoutingTable,
  target: Uint8Array,
  count: number,
): { id: Uint8Array; address: Address }[] {
  const bytes = new Uint8Array(count * 26);
  const length = table.writeQueryable(target, count, bytes);
  return Array.from({ length: length / 26 }, (_, index) => ({
    id: bytes.slice(index * 26, index * 26 + 20),
    address: unpackEndpoint(bytes, index * 26 + 20, 4),
  }));
}

const distance = (left: Uint8Array, right: Uint8Array): Uint8Array =>
  left.map((byte, index) => byte ^ right[index]!);

function words(id: Uint8Array): Int32Array {
  const words = new Int32Array(5);
  readIdWords(id, 0, words);
  return words;
}

function contents(table: RoutingTable): { id: string; address: string }[] {
  const seen = new Map<string, { id: string; address: string }>();
  const bytes = table.export();
  for (let offset = 0; offset < bytes.length; offset += 26) {
    const id = bytes.slice(offset, offset + 20);
    const [contact] = queryable(table, id, 1);
    seen.set(toHex(id), { id: toHex(contact!.id), address: formatAddress(contact!.address) });
  }
  return [...seen.values()];
}

describe('node ids', () => {
  it('generated for a depth share exactly that many leading bits with our id', () => {
    const own = random.bytes(20);
    for (let depth = 0; depth < 160; depth++)
      expect(sharedPrefixBits(words(own), words(randomIdSharingPrefix(random, own, depth)), 0)).toBe(depth);
    expect(sharedPrefixBits(words(own), words(own), 0)).toBe(160);
  });
});

describe('the routing table', () => {
  it('splits only the bucket around its own id', () => {
    const table = new RoutingTable(ownId, 0);
    for (let index = 0; index < 40; index++) table.recordResponse(far(), at(index), 0);
    expect(table.size).toBe(BUCKET_SIZE);
    for (let depth = 1; depth < 6; depth++)
      for (let index = 0; index < 20; index++)
        table.recordResponse(randomIdSharingPrefix(random, ownId, depth), at(depth * 100 + index), 0);
    expect(table.size).toBe(6 * BUCKET_SIZE);
    expect(table.bucketCount).toBe(7);
  });

  it('returns a questionable node to ping when a new node finds its bucket full', () => {
    const { table } = fullFarBucket();
    expect(table.recordResponse(far(), at(100), QUESTIONABLE_AFTER_MS - 1)).toBeUndefined();
    const toPing = table.recordResponse(far(), at(101), QUESTIONABLE_AFTER_MS);
    expect(toPing).toEqual(at(0));
  });

  it('wants no new node in a full bucket until a node is questionable or bad', () => {
    const { table } = fullFarBucket();
    table.recordResponse(randomIdSharingPrefix(random, ownId, 1), at(50), 0);
    expect(table.wants(far(), at(100), QUESTIONABLE_AFTER_MS - 1)).toBe(false);
    expect(table.wants(far(), at(100), QUESTIONABLE_AFTER_MS)).toBe(true);
    table.failed(at(3));
    table.failed(at(3));
    expect(table.wants(far(), at(100), 100)).toBe(true);
  });

  it('swaps in the newest replacement only after two consecutive failures', () => {
    const { table, ids } = fullFarBucket();
    table.recordResponse(far(), at(100), 100);
    const newest = far();
    table.recordResponse(newest, at(101), 101);
    expect(table.failed(at(0))).toEqual(at(0));
    expect(queryable(table, ids[0]!, 1)[0]!.id).toEqual(ids[0]);
    table.failed(at(0));
    expect(queryable(table, newest, 1)[0]!.address).toEqual(at(101));
    expect(contents(table).map(({ address }) => address)).not.toContain(formatAddress(at(0)));
    expect(table.size).toBe(BUCKET_SIZE);
  });

  it('resets the failure count when a node responds', () => {
    const { table, ids } = fullFarBucket();
    for (let round = 0; round < 5; round++) {
      table.failed(at(3));
      table.recordResponse(ids[3]!, at(3), 1_000 + round);
    }
    expect(table.size).toBe(BUCKET_SIZE);
  });

  it('hides a bad node from others, retries it for a while and restores it if it responds', () => {
    const table = new RoutingTable(ownId, 0);
    const id = far();
    table.recordResponse(id, at(1), 0);
    table.failed(at(1));
    table.failed(at(1));
    expect(table.size).toBe(0);
    expect(table.writeClosest(id, 8, new Uint8Array(208))).toBe(0);
    expect(queryable(table, id, 8).length).toBe(1);
    for (let count = 0; count < 8; count++) table.failed(at(1));
    expect(queryable(table, id, 8)).toEqual([]);
    table.recordResponse(id, at(1), 5);
    expect(table.size).toBe(1);
  });

  it('replaces the entry when an address responds with a new id', () => {
    const table = new RoutingTable(ownId, 0);
    const [old, young] = [far(), randomIdSharingPrefix(random, ownId, 30)];
    table.recordResponse(old, at(1), 0);
    expect(table.wants(young, at(1), 0)).toBe(true);
    table.recordResponse(young, at(1), 1);
    expect(contents(table)).toEqual([{ id: toHex(young), address: formatAddress(at(1)) }]);
  });

  it('does not let another address take the id of a live node', () => {
    const table = new RoutingTable(ownId, 0);
    const id = far();
    table.recordResponse(id, at(1), 0);
    table.recordResponse(id, at(2), 1);
    expect(table.wants(id, at(2), 0)).toBe(false);
    expect(contents(table)).toEqual([{ id: toHex(id), address: formatAddress(at(1)) }]);
    table.failed(at(1));
    table.failed(at(1));
    table.recordResponse(id, at(2), 2);
    expect(contents(table)).toEqual([{ id: toHex(id), address: formatAddress(at(2)) }]);
  });

  it('rejects its own id and invalid addresses', () => {
    const table = new RoutingTable(ownId, 0);
    table.recordResponse(ownId, at(1), 0);
    table.recordResponse(far(), { host: 'example.org', port: 5 }, 0);
    table.recordResponse(far(), { host: '10.0.0.1', port: 0 }, 0);
    expect(table.size).toBe(0);
    expect(table.wants(ownId, at(1), 0)).toBe(false);
  });

  it('reports a bucket as stale once after 15 minutes without a change', () => {
    const { table } = fullFarBucket();
    expect(table.takeStaleBuckets(QUESTIONABLE_AFTER_MS)).toEqual([]);
    expect(table.takeStaleBuckets(QUESTIONABLE_AFTER_MS + BUCKET_SIZE)).toEqual([0]);
    expect(table.takeStaleBuckets(QUESTIONABLE_AFTER_MS + BUCKET_SIZE + 1)).toEqual([]);
  });

  it('returns the closest nodes after any sequence of events', () => {
    const events = fc.array(
      fc.record({
        kind: fc.constantFrom('response', 'response', 'response', 'failure', 'query'),
        depth: fc.nat(12),
        salt: fc.nat(30),
        address: fc.nat(60),
      }),
      { maxLength: 300 },
    );
    fc.assert(
      fc.property(events, fc.nat(), (list, seed) => {
        const own = seededRandom(seed).bytes(20);
        const table = new RoutingTable(own, 0);
        for (const [nowMs, { kind, depth, salt, address }] of list.entries()) {
          const id = randomIdSharingPrefix(seededRandom(salt), own, depth);
          if (kind === 'response') table.recordResponse(id, at(address), nowMs * 10_000);
          else if (kind === 'query') table.recordQuery(id, at(address), nowMs * 10_000);
          else table.failed(at(address));
        }
        const bytes = table.export();
        const ids: Uint8Array[] = [];
        for (let offset = 0; offset < bytes.length; offset += 26) ids.push(bytes.slice(offset, offset + 20));
        expect(ids.length).toBe(table.size);
        expect(new Set(ids.map(toHex)).size).toBe(ids.length);
        const endpoints = ids.map((_, index) => toHex(bytes.subarray(index * 26 + 20, index * 26 + 26)));
        expect(new Set(endpoints).size).toBe(endpoints.length);
        for (let depth = 0; depth < 14; depth++) {
          const target = randomIdSharingPrefix(seededRandom(seed + depth), own, depth);
          const expected = [...ids]
            .sort((left, right) => compareBytes(distance(target, left), distance(target, right)))
            .slice(0, 8);
          const compact = new Uint8Array(8 * 26);
          expect(table.writeClosest(target, 8, compact)).toBe(expected.length * 26);
          for (const [index, id] of expected.entries())
            expect(toHex(compact.subarray(index * 26, index * 26 + 20))).toBe(toHex(id));
        }
      }),
      { numRuns: 60 },
    );
  });
});
