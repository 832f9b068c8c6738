import { type Address, formatAddress } from '@skep/host';
import { compareBytes } from '@skep/host/bytes';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BUCKET_SIZE } from './contact.ts';
import { type NodeId, randomIdSharingPrefix, readId, sharedPrefixBits, writeId } from './node-id.ts';
import { QUESTIONABLE_AFTER_MS, RoutingTable } from './routing-table.ts';
import { seededRandom } from './testing/world.ts';

const ownId = new Uint8Array(20);
const random = seededRandom(5);
const at = (index: number): Address => ({ host: `10.1.${index >> 8}.${index & 255}`, port: 7000 });
const idAtDepth = (...args: Parameters<typeof randomIdSharingPrefix>) =>
  readId(randomIdSharingPrefix(...args));
/** An id in bucket 0, which never splits once a second bucket exists. */
const far = (): NodeId => idAtDepth(random, ownId, 0);

/** A table whose bucket 0 holds nodes 0 to 7. Node i was last seen at i ms. */
function fullFarBucket(): { table: RoutingTable; ids: NodeId[] } {
  const table = new RoutingTable(ownId, 0);
  const ids = Array.from({ length: BUCKET_SIZE }, far);
  for (const [index, id] of ids.entries()) table.recordResponse(id, at(index), index);
  return { table, ids };
}

const distance = (left: NodeId, right: NodeId): Uint8Array =>
  writeId(left).map((byte, index) => byte ^ writeId(right)[index]!);

const contents = (table: RoutingTable) => table.contacts().map(({ id, address }) => ({ id, address }));

describe('node ids', () => {
  it('generated for a depth share exactly that many leading bits with our id', () => {
    const own = random.bytes(20);
    for (let depth = 0; depth < 160; depth++)
      expect(sharedPrefixBits(readId(own), idAtDepth(random, own, depth))).toBe(depth);
    expect(sharedPrefixBits(readId(own), readId(own))).toBe(160);
  });
});

describe('the routing table', () => {
  it('splits only the bucket around its own id', () => {
    const table = new RoutingTable(ownId, 0);
    for (let index = 0; index < 40; index++) table.recordResponse(far(), at(index), 0);
    expect(table.size).toBe(BUCKET_SIZE);
    for (let depth = 1; depth < 6; depth++)
      for (let index = 0; index < 20; index++)
        table.recordResponse(idAtDepth(random, ownId, depth), at(depth * 100 + index), 0);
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
    table.recordResponse(idAtDepth(random, ownId, 1), at(50), 0);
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
    expect(table.queryable(ids[0]!, 1)[0]!.id).toEqual(ids[0]);
    table.failed(at(0));
    expect(table.queryable(newest, 1)[0]!.address).toEqual(at(101));
    expect(contents(table).map(({ address }) => address)).not.toContainEqual(at(0));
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
    expect(table.closest(id, 8)).toEqual([]);
    expect(table.queryable(id, 8).length).toBe(1);
    for (let count = 0; count < 8; count++) table.failed(at(1));
    expect(table.queryable(id, 8)).toEqual([]);
    table.recordResponse(id, at(1), 5);
    expect(table.size).toBe(1);
  });

  it('replaces the entry when an address responds with a new id', () => {
    const table = new RoutingTable(ownId, 0);
    const [old, young] = [far(), idAtDepth(random, ownId, 30)];
    table.recordResponse(old, at(1), 0);
    expect(table.wants(young, at(1), 0)).toBe(true);
    table.recordResponse(young, at(1), 1);
    expect(contents(table)).toEqual([{ id: young, address: at(1) }]);
  });

  it('does not let another address take the id of a live node', () => {
    const table = new RoutingTable(ownId, 0);
    const id = far();
    table.recordResponse(id, at(1), 0);
    table.recordResponse(id, at(2), 1);
    expect(table.wants(id, at(2), 0)).toBe(false);
    expect(contents(table)).toEqual([{ id: id, address: at(1) }]);
    table.failed(at(1));
    table.failed(at(1));
    table.recordResponse(id, at(2), 2);
    expect(contents(table)).toEqual([{ id: id, address: at(2) }]);
  });

  it('rejects its own id and invalid addresses', () => {
    const table = new RoutingTable(ownId, 0);
    table.recordResponse(readId(ownId), at(1), 0);
    table.recordResponse(far(), { host: 'example.org', port: 5 }, 0);
    table.recordResponse(far(), { host: '10.0.0.1', port: 0 }, 0);
    expect(table.size).toBe(0);
    expect(table.wants(readId(ownId), at(1), 0)).toBe(false);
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
          const id = idAtDepth(seededRandom(salt), own, depth);
          if (kind === 'response') table.recordResponse(id, at(address), nowMs * 10_000);
          else if (kind === 'query') table.recordQuery(id, at(address), nowMs * 10_000);
          else table.failed(at(address));
        }
        const ids = table.contacts().map(({ id }) => id);
        expect(ids.length).toBe(table.size);
        expect(new Set(ids.map((id) => writeId(id).join())).size).toBe(ids.length);
        expect(new Set(table.contacts().map(({ address }) => formatAddress(address))).size).toBe(ids.length);
        for (let depth = 0; depth < 14; depth++) {
          const target = idAtDepth(seededRandom(seed + depth), own, depth);
          const expected = [...ids]
            .sort((left, right) => compareBytes(distance(target, left), distance(target, right)))
            .slice(0, 8);
          expect(table.closest(target, 8).map(({ id }) => id)).toEqual(expected);
        }
      }),
      { numRuns: 60 },
    );
  });
});
