/**
 * The items that other nodes have put on this node (BEP 44). In a full store, the subnet with the most items loses
 * its oldest one, so a flood from one subnet cannot evict the items of others.
 */

import type { Compute } from '@skep/host';
import { equalBytes, toHex } from '@skep/host/bytes';
import { subnetOf } from '../host-limit.ts';
import type { KrpcItem } from '../krpc.ts';
import {
  badSignature,
  type DhtItem,
  hasValidSignature,
  type MutableItem,
  type Refusal,
  readItem,
  targetOf,
} from './item.ts';

/** About 1.5 MB of memory. */
export const MAX_ITEMS = 1_000;
export const ITEM_LIFETIME_MS = 2 * 3_600_000;

/** A signature check blocks the thread for a few milliseconds, so the node limits their number per period. */
const CHECK_PERIOD_MS = 10_000;
const MAX_CHECKS = 200;
export const MAX_CHECKS_PER_SUBNET = 40;

const busy: Refusal = { code: 202, reason: 'too many signatures to check' };

interface Entry {
  readonly item: DhtItem;
  /** The subnet that first put this version. */
  readonly subnet: number;
  readonly putAtMs: number;
}

export class ItemStore {
  readonly #compute: Compute;
  /** By target, oldest first. */
  readonly #entries = new Map<string, Entry>();
  /** The subnet behind each signature check of this period. */
  #checks: number[] = [];
  #periodEndsAtMs = Number.NEGATIVE_INFINITY;

  constructor({ compute }: { compute: Compute }) {
    this.#compute = compute;
  }

  get count(): number {
    return this.#entries.size;
  }

  get(target: Uint8Array, nowMs: number): DhtItem | undefined {
    this.expire(nowMs);
    return this.#entries.get(toHex(target))?.item;
  }

  /** Stores or renews an untrusted item. Returns the error to send if it rejects the item. */
  put(fields: KrpcItem, cas: number | undefined, hostKey: number, nowMs: number): Refusal | undefined {
    const item = readItem(fields);
    if ('reason' in item) return item;
    this.expire(nowMs);
    const key = toHex(targetOf(this.#compute, item));
    const old = this.#entries.get(key);
    const subnet = subnetOf(hostKey);
    // A renewal keeps the stored item, so it needs no signature check. It also keeps the owner: otherwise a
    // flooder could renew an item and then have it evicted.
    const isRenewal =
      old !== undefined && old.item.seq === item.seq && equalBytes(old.item.value, item.value);
    if (!isRenewal) {
      const refusal =
        conflictOf(old?.item, item, cas) ??
        (item.seq === undefined ? undefined : this.#verify(item, subnet, nowMs));
      if (refusal !== undefined) return refusal;
    }
    this.#entries.delete(key);
    this.#entries.set(key, isRenewal ? { ...old, putAtMs: nowMs } : { item, subnet, putAtMs: nowMs });
    if (this.#entries.size > MAX_ITEMS) this.#evict();
    return undefined;
  }

  expire(nowMs: number): void {
    for (const [key, { putAtMs }] of this.#entries) {
      if (nowMs - putAtMs < ITEM_LIFETIME_MS) return;
      this.#entries.delete(key);
    }
  }

  #verify(item: MutableItem, subnet: number, nowMs: number): Refusal | undefined {
    if (nowMs >= this.#periodEndsAtMs) {
      this.#periodEndsAtMs = nowMs + CHECK_PERIOD_MS;
      this.#checks = [];
    }
    const own = this.#checks.filter((other) => other === subnet);
    if (this.#checks.length >= MAX_CHECKS || own.length >= MAX_CHECKS_PER_SUBNET) return busy;
    this.#checks.push(subnet);
    return hasValidSignature(item) ? undefined : badSignature;
  }

  #evict(): void {
    const groups = [...Map.groupBy(this.#entries, ([, { subnet }]) => subnet).values()];
    const largest = groups.reduce((most, group) => (group.length > most.length ? group : most));
    this.#entries.delete(largest[0]![0]);
  }
}

function conflictOf(old: DhtItem | undefined, item: DhtItem, cas: number | undefined): Refusal | undefined {
  if (old?.seq === undefined) return undefined;
  if (cas !== undefined && cas !== old.seq)
    return { code: 301, reason: 'the stored version does not match cas' };
  // An unsigned value has the target of a mutable item if it consists of that item's key and salt.
  return (item.seq ?? -1) > old.seq ? undefined : { code: 302, reason: 'the stored version is not older' };
}
