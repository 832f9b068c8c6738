/** Tests the query order of lookups, when they finish, and how they handle malicious responses. */

import { type Address, formatAddress } from '@skep/host';
import { describe, expect, it } from 'vitest';
import { readContacts } from '../contact.ts';
import { compactEndpoint } from '../endpoint.ts';
import { readId } from '../node-id.ts';
import { seededRandom } from '../testing/world.ts';
import { type Candidate, Lookup } from './lookup.ts';

const target = new Uint8Array(20);
const ownId = new Uint8Array(20).fill(0xff);

/** An id whose distance to the target has `distance` as its first byte. */
const idAt = (distance: number): Uint8Array => Uint8Array.of(distance, ...new Uint8Array(19));
const addressAt = (distance: number): Address => ({ host: `10.0.0.${distance}`, port: 1000 + distance });

function nodes(...distances: number[]): Uint8Array {
  const bytes = new Uint8Array(distances.length * 26);
  for (const [index, distance] of distances.entries()) {
    bytes.set(idAt(distance), index * 26);
    bytes.set(compactEndpoint(addressAt(distance)), index * 26 + 20);
  }
  return bytes;
}

function start(...distances: number[]): Lookup {
  const lookup = new Lookup(readId(target), { ownId: readId(ownId), keepsTokens: true });
  lookup.addNodes(readContacts(nodes(...distances), 4));
  return lookup;
}

function askAll(lookup: Lookup): Candidate[] {
  const asked: Candidate[] = [];
  for (let next = lookup.next(); next !== undefined; next = lookup.next()) asked.push(next);
  return asked;
}

/** Inverse of `addressAt`. */
const distanceOf = ({ address }: Candidate): number => address.port - 1000;
const distances = (candidates: readonly Candidate[]): number[] => candidates.map(distanceOf);

function answer(lookup: Lookup, candidate: Candidate, ...named: number[]): void {
  const distance = distanceOf(candidate);
  lookup.answered(
    candidate,
    readId(idAt(distance)),
    readContacts(nodes(...named), 4, 8),
    Uint8Array.of(distance),
  );
}

describe('a lookup', () => {
  it('queries three nodes at a time, nearest first, including newly discovered ones', () => {
    const lookup = start(90, 50, 70, 60);
    const first = askAll(lookup);
    expect(distances(first)).toEqual([50, 60, 70]);
    answer(lookup, first[0]!, 20, 30);
    expect(distances(askAll(lookup))).toEqual([20]);
    answer(lookup, first[1]!);
    expect(distances(askAll(lookup))).toEqual([30]);
  });

  it('finishes when the eight nearest nodes have responded', () => {
    const lookup = start(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
    const order: number[] = [];
    for (let batch = askAll(lookup); batch.length > 0; batch = askAll(lookup)) {
      expect(lookup.done).toBe(false);
      for (const candidate of batch) {
        order.push(distanceOf(candidate));
        answer(lookup, candidate);
      }
    }
    expect(lookup.done).toBe(true);
    expect(order).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(lookup.nearest().map(({ token }) => token![0])).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  it('continues past slow nodes, retries them once and accepts late responses', () => {
    const lookup = start(1, 2, 3, 4);
    const [one, two, three] = askAll(lookup);
    lookup.slow(one!);
    expect(distances(askAll(lookup))).toEqual([4]);
    lookup.slow(two!);
    expect(distances(askAll(lookup))).toEqual([1]);
    answer(lookup, three!);
    expect(distances(askAll(lookup))).toEqual([2]);
    answer(lookup, two!);
    lookup.slow(one!);
    expect(lookup.done).toBe(false);
    lookup.failed(lookup.nearest().length === 2 ? one! : two!);
    expect(askAll(lookup)).toEqual([]);
  });

  it('queries farther nodes when nearer ones fail', () => {
    const lookup = start(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
    for (let batch = askAll(lookup); batch.length > 0; batch = askAll(lookup))
      for (const candidate of batch) {
        if (distanceOf(candidate) <= 2) lookup.failed(candidate);
        else answer(lookup, candidate);
      }
    expect(lookup.done).toBe(true);
    expect(distances(lookup.nearest())).toEqual([3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it('queries start addresses first and ranks them by the id in their response', () => {
    const lookup = start(50);
    lookup.addSeeds([addressAt(99)]);
    const [seed, near] = askAll(lookup);
    answer(lookup, near!);
    lookup.answered(seed!, readId(idAt(40)), readContacts(nodes(), 4, 8), undefined);
    expect(lookup.done).toBe(true);
    expect(distances(lookup.nearest())).toEqual([99, 50]);
  });

  it('retries a slow start address once if no node has responded', () => {
    const lookup = start();
    lookup.addSeeds([addressAt(1)]);
    for (let tries = 0; tries < 2; tries++) lookup.slow(lookup.next()!);
    expect([lookup.queries, lookup.done]).toEqual([2, true]);
  });

  it('finishes immediately if it has no candidates', () => {
    expect(start().done).toBe(true);
  });

  it('ranks a node by the id it reports itself, not the id others report', () => {
    const lookup = start(1, 9);
    const [misreported, honest] = askAll(lookup);
    lookup.answered(misreported!, readId(idAt(200)), readContacts(nodes(), 4, 8), undefined);
    answer(lookup, honest!);
    expect(distances(lookup.nearest())).toEqual([9, 1]);
  });

  it('queries an address once even if it is listed under several ids', () => {
    const lookup = start(100);
    const [liar] = askAll(lookup);
    const named = nodes(1, 2, 3, 4, 5, 6, 7, 8);
    for (let at = 0; at < named.length; at += 26)
      named.set(compactEndpoint({ host: '8.8.8.8', port: 53 }), at + 20);
    lookup.answered(liar!, readId(idAt(100)), readContacts(named, 4, 8), undefined);
    expect(askAll(lookup).map(({ address }) => formatAddress(address))).toEqual(['8.8.8.8:53']);
  });

  it('counts two responses per IP address, and ignores the silent ports that a liar lists', () => {
    const lookup = start();
    const named = nodes(1, 2, 3, 4, 5, 6, 7, 8);
    for (let at = 20; at < named.length; at += 26) named.set([10, 6, 6, 6], at);
    lookup.addNodes(readContacts(named, 4));
    for (const silent of askAll(lookup)) lookup.failed(silent);
    for (const candidate of askAll(lookup)) answer(lookup, candidate);
    expect(lookup.done).toBe(true);
    expect(distances(lookup.nearest())).toEqual([4, 5]);
  });

  it('stops at the query limit when nodes keep returning nearer ones', () => {
    const random = seededRandom(1);
    const lookup = start(255);
    const ids = new Map([[addressAt(255).port, idAt(255)]]);
    let queries = 0;
    let port = 2000;
    for (let batch = askAll(lookup); batch.length > 0; batch = askAll(lookup))
      for (const candidate of batch) {
        queries++;
        const named = new Uint8Array(20 * 26);
        for (let at = 0; at < named.length; at += 26) {
          named.set(random.bytes(20), at);
          named.fill(0, at, at + Math.min(queries >> 2, 16));
          ids.set(port, named.slice(at, at + 20));
          named.set(compactEndpoint({ host: `10.9.${port >> 8}.${port & 255}`, port: port++ }), at + 20);
        }
        lookup.answered(
          candidate,
          readId(ids.get(candidate.address.port)!),
          readContacts(named, 4, 8),
          undefined,
        );
      }
    expect(lookup.done).toBe(true);
    expect(queries).toBeLessThanOrEqual(100);
  });

  it('skips broadcast and multicast addresses, port 0 and its own id', () => {
    const lookup = start(100);
    const [asked] = askAll(lookup);
    const named = nodes(1, 2, 3, 4);
    named.set([255, 255, 255, 255, 1, 1], 20);
    named.set([224, 0, 0, 1, 1, 1], 46);
    named.set([10, 0, 0, 3, 0, 0], 72);
    named.set(ownId, 78);
    lookup.answered(asked!, readId(idAt(100)), readContacts(named, 4, 8), undefined);
    expect(askAll(lookup)).toEqual([]);
  });
});
