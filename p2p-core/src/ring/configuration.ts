/**
 * The ring's members and voters. The control API owns the configuration, and nodes adopt newer versions of
 * it. Each version changes at most one slot, so that the majorities of two consecutive versions share a
 * voter.
 */
import type { Address } from '@skep/host';
import { formatMember, type MemberId, sameMember } from './member.ts';

export interface RingConfiguration {
  /** Increases by one with each change. */
  readonly version: number;
  readonly members: readonly RingMember[];
}

export interface RingMember extends MemberId {
  /**
   * Where the member's agent listens: UDP for the ring, TCP on the same port number. It is missing until the
   * control API knows it, and then never changes within a generation.
   */
  readonly address?: Address | undefined;
  readonly voter: boolean;
  /** This generation votes only in later terms, because it does not know how its predecessors voted. */
  readonly admittedAtTerm: number;
}

export type RingErrorCode = 'bad-configuration' | 'configuration-jump' | 'bad-ring-key';

export class RingError extends Error {
  readonly code: RingErrorCode;
  constructor(code: RingErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'RingError';
    this.code = code;
  }
}

/** Bounds the size of the ring's per-member tables. Real rings are much smaller. */
const MAX_MEMBERS = 128;
/** Upper limit for terms, versions, generations and incarnations. Normal operation never reaches it. */
export const MAX_COUNT = 2 ** 48;

const slotName = /^[\x21-\x7e]{1,64}$/;

/** Throws RingError `bad-configuration`, which describes the first problem found. */
export function checkConfiguration(configuration: RingConfiguration): void {
  if (!isCount(configuration.version))
    throw bad(`its version is ${configuration.version}, but must be an integer from 0 to 2^48`);
  if (configuration.members.length > MAX_MEMBERS) {
    throw bad(`it has ${configuration.members.length} members, more than ${MAX_MEMBERS}`);
  }
  const slots = new Set<string>();
  for (const member of configuration.members) {
    const name = formatMember(member);
    if (!slotName.test(member.slot))
      throw bad(`slot "${member.slot}" is not 1 to 64 visible ASCII characters`);
    if (slots.has(member.slot)) throw bad(`slot ${member.slot} appears twice`);
    slots.add(member.slot);
    if (!isCount(member.generation) || member.generation < 1)
      throw bad(`the generation of ${name} must be an integer from 1 to 2^48`);
    if (!isCount(member.admittedAtTerm)) throw bad(`${name} has an invalid admittedAtTerm`);
    if (member.address === undefined) continue;
    const { host, port } = member.address;
    if (host === '' || !Number.isInteger(port) || port < 1 || port > 65_535) {
      throw bad(`${name} has an invalid address ("${host}", port ${port})`);
    }
  }
}

/**
 * Returns whether `next` is newer than `current`. Throws RingError `configuration-jump` if a generation
 * decreases, or if consecutive versions differ in more than one slot.
 */
export function replacesConfiguration(current: RingConfiguration, next: RingConfiguration): boolean {
  checkConfiguration(next);
  if (next.version <= current.version) return false;
  const before = new Map(current.members.map((member) => [member.slot, member]));
  let changes = 0;
  for (const member of next.members) {
    const old = before.get(member.slot);
    before.delete(member.slot);
    if (old !== undefined && member.generation < old.generation) {
      throw jump(next, `${formatMember(old)} would go back to generation ${member.generation}`);
    }
    if (old === undefined || !sameMember(old, member) || old.voter !== member.voter) changes += 1;
  }
  changes += before.size;
  if (changes > 1 && current.members.length > 0 && next.version === current.version + 1) {
    throw jump(next, `it changes ${changes} slots at once. Change one slot per version`);
  }
  return true;
}

export function findMember(configuration: RingConfiguration, member: MemberId): RingMember | undefined {
  const found = memberInSlot(configuration, member.slot);
  return found?.generation === member.generation ? found : undefined;
}

/** The member that currently occupies `slot`. */
export function memberInSlot(configuration: RingConfiguration, slot: string): RingMember | undefined {
  return indexOf(configuration).bySlot.get(slot);
}

/** The number of votes needed to win: more than half of the configured voters, including dead ones. */
export function majorityOf(configuration: RingConfiguration): number {
  return indexOf(configuration).majority;
}

interface Index {
  readonly bySlot: ReadonlyMap<string, RingMember>;
  readonly majority: number;
}

/** Every datagram needs a lookup. Configurations are immutable, so each index is built only once. */
const indexes = new WeakMap<RingConfiguration, Index>();
/** The most recently used configuration. It saves almost every WeakMap lookup. */
let indexed: RingConfiguration | undefined;
let lastIndex: Index;

function indexOf(configuration: RingConfiguration): Index {
  if (configuration === indexed) return lastIndex;
  let index = indexes.get(configuration);
  if (index === undefined) {
    const { members } = configuration;
    const bySlot = new Map(members.map((member) => [member.slot, member]));
    index = { bySlot, majority: Math.floor(members.filter(({ voter }) => voter).length / 2) + 1 };
    indexes.set(configuration, index);
  }
  indexed = configuration;
  lastIndex = index;
  return index;
}

/** The members of all other slots in ring order (by slot name), starting after `self`. */
export function successorsOf(configuration: RingConfiguration, self: MemberId): RingMember[] {
  const others = configuration.members.filter((member) => member.slot !== self.slot);
  others.sort((a, b) => (a.slot < b.slot ? -1 : 1));
  const next = others.findIndex((member) => member.slot > self.slot);
  return next <= 0 ? others : [...others.slice(next), ...others.slice(0, next)];
}

export function isCount(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= MAX_COUNT;
}

function bad(what: string): RingError {
  return new RingError('bad-configuration', `Invalid ring configuration: ${what}.`);
}

function jump(next: RingConfiguration, what: string): RingError {
  return new RingError(
    'configuration-jump',
    `Cannot adopt version ${next.version} of the ring configuration: ${what}.`,
  );
}
