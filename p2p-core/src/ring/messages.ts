/**
 * The ring's wire format: a key ID (6 bytes), a tag (HMAC-SHA-256, truncated to 16 bytes) and a bencoded
 * dictionary that holds an `Envelope`.
 *
 * Each pair of members shares its own key. A member therefore cannot impersonate another, and datagrams from
 * a replaced machine are rejected. The tag is verified before anything is parsed.
 */
import type { Compute } from '@skep/host';
import {
  type BencodeValue,
  bytesOf,
  decodeBencode,
  dictOf,
  encodeBencode,
  integerOf,
  listOf,
} from '../wire/bencode.ts';
import { isCount, MAX_COUNT } from './configuration.ts';
import { type Claim, type MemberId, standings } from './member.ts';

/** Small enough to avoid IP fragmentation on common networks. */
export const MAX_DATAGRAM_BYTES = 1_200;
export const RING_KEY_BYTES = 32;
const KEY_ID_BYTES = 6;
const TAG_BYTES = 16;
const HEAD_BYTES = KEY_ID_BYTES + TAG_BYTES;

/** The 32-byte keys that a node shares with the other members, by slot name. */
export type RingKeys = ReadonlyMap<string, Uint8Array>;

export type RingMessage =
  | { readonly kind: 'ping'; readonly seq: number }
  | { readonly kind: 'ack'; readonly seq: number }
  /** Asks the recipient to probe `member` on the sender's behalf. */
  | { readonly kind: 'ping-request'; readonly seq: number; readonly member: MemberId }
  /** Reports that `member` responded to the probe for `ping-request` number `seq`. */
  | { readonly kind: 'vouch'; readonly seq: number; readonly member: MemberId }
  /** Delivers only the envelope's gossip and leader information. It has no response. */
  | { readonly kind: 'news' }
  /** Requests the recipient's member list if its digest differs. */
  | { readonly kind: 'sync'; readonly digest: number }
  /** The gossip is one page of the sender's member list. `wanted` requests the recipient's list in return. */
  | { readonly kind: 'sync-page'; readonly wanted: boolean }
  /**
   * `round` is the term that the sender wants to win. A pre-vote changes no term or vote (Raft thesis, 9.6).
   */
  | { readonly kind: 'pre-vote' | 'vote'; readonly round: number }
  | { readonly kind: 'pre-vote-answer' | 'vote-answer'; readonly round: number; readonly granted: boolean }
  /** A departing leader asks the recipient to campaign for term `round` immediately (Raft thesis, 3.10). */
  | { readonly kind: 'start-election'; readonly round: number };

/** The current leader as the sender knows it. The leader announces itself, and other members relay that. */
export interface LeaderInfo {
  readonly member: MemberId;
  readonly term: number;
  /** How many times the lease has been granted or renewed. Distinguishes newer reports from older ones. */
  readonly grant: number;
  /** An upper bound on the time for which the leader can still use its lease. 0 if it has none. */
  readonly leaseMs: number;
}

export interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  /** Increases with each datagram from the sender, even across restarts. Used to reject replays. */
  readonly sequence: number;
  readonly lamport: number;
  /** Version of the configuration that the sender has adopted. */
  readonly version: number;
  /** The sender's term. */
  readonly term: number;
  /** Names the sender itself if the sender is the leader. */
  readonly leader: LeaderInfo | undefined;
  readonly gossip: readonly Claim[];
  readonly message: RingMessage;
}

export interface DatagramCodec {
  /** The codec must have a key for the recipient. */
  encode(envelope: Envelope): Uint8Array;
  /** Returns the reason for dropping an invalid datagram. Never throws. */
  decode(bytes: Uint8Array): Envelope | DropReason;
}

/** `wrong-key` means that the key ID is unknown or the tag does not match. */
export type DropReason = 'too-long' | 'wrong-key' | 'malformed';

/** An upper bound on the encoded size of a claim, in bytes. */
export function claimBytes({ member, incarnation, accuser, silentMs }: Claim): number {
  const accusation = accuser === undefined ? 0 : memberBytes(accuser) + numberBytes(Math.ceil(silentMs ?? 0));
  return 2 + memberBytes(member) + numberBytes(incarnation) + 3 + accusation;
}

function memberBytes({ slot, generation }: MemberId): number {
  return 3 + slot.length + numberBytes(generation);
}

function numberBytes(value: number): number {
  return 2 + String(Math.floor(Math.max(1, value))).length;
}

/** The space left for gossip when all other fields have their maximum length. */
export const GOSSIP_BYTES = 470;

export function createDatagramCodec(compute: Compute, keys: RingKeys): DatagramCodec {
  const entries = [...keys].map(([slot, key]) => {
    const keyId = compute.hmacSha256(key, new Uint8Array(0)).subarray(0, KEY_ID_BYTES);
    return { slot, key, keyId };
  });
  const bySlot = new Map(entries.map((entry) => [entry.slot, entry]));
  const byKeyId = new Map(entries.map((entry) => [numberOf(entry.keyId), entry]));
  return {
    encode(envelope) {
      const { key, keyId } = bySlot.get(envelope.to.slot)!;
      const body = encodeBencode(toFields(envelope));
      const datagram = new Uint8Array(HEAD_BYTES + body.length);
      datagram.set(keyId);
      datagram.set(compute.hmacSha256(key, body).subarray(0, TAG_BYTES), KEY_ID_BYTES);
      datagram.set(body, HEAD_BYTES);
      return datagram;
    },

    decode(bytes) {
      if (bytes.length > MAX_DATAGRAM_BYTES) return 'too-long';
      if (bytes.length <= HEAD_BYTES) return 'malformed';
      const sender = byKeyId.get(numberOf(bytes.subarray(0, KEY_ID_BYTES)));
      const body = bytes.subarray(HEAD_BYTES);
      if (sender === undefined || !sameTag(compute.hmacSha256(sender.key, body), bytes)) return 'wrong-key';
      try {
        const { value } = decodeBencode(body, { maxDepth: 4, maxTokens: 600, maxBytes: MAX_DATAGRAM_BYTES });
        const fields = dictOf(value);
        const envelope = fields && fromFields(fields);
        return envelope?.from.slot === sender.slot ? envelope : 'malformed';
      } catch {
        return 'malformed';
      }
    },
  };
}

/** Reads a big-endian integer of at most 6 bytes. */
function numberOf(bytes: Uint8Array): number {
  return bytes.reduce((number, byte) => number * 256 + byte, 0);
}

function toFields({ message, leader, gossip, ...envelope }: Envelope) {
  return {
    ...('digest' in message ? { d: message.digest } : {}),
    f: idOf(envelope.from),
    ...(gossip.length > 0 ? { g: gossip.map(toList) } : {}),
    // Round the remaining lease up. A follower may wait too long, but must never stop waiting early.
    ...(leader === undefined
      ? {}
      : { h: [...idOf(leader.member), leader.term, leader.grant, Math.ceil(leader.leaseMs)] }),
    k: message.kind,
    l: envelope.lamport,
    ...('member' in message ? { m: idOf(message.member) } : {}),
    n: envelope.sequence,
    ...('round' in message ? { r: message.round } : {}),
    ...('seq' in message ? { s: message.seq } : {}),
    t: envelope.term,
    to: idOf(envelope.to),
    v: envelope.version,
    ...('granted' in message ? { y: message.granted ? 1 : 0 } : {}),
    ...('wanted' in message ? { y: message.wanted ? 1 : 0 } : {}),
  };
}

function idOf({ slot, generation }: MemberId): [string, number] {
  return [slot, generation];
}

function toList({ member, incarnation, standing, accuser, silentMs }: Claim) {
  const claim = [...idOf(member), incarnation, standings.indexOf(standing)];
  // Round down, so that a silence is never overestimated.
  return accuser === undefined ? claim : [...claim, ...idOf(accuser), Math.floor(silentMs ?? 0)];
}

type Fields = ReadonlyMap<string, BencodeValue>;

function fromFields(fields: Fields): Envelope | undefined {
  const from = memberOf(listOf(fields.get('f')));
  const to = memberOf(listOf(fields.get('to')));
  const sequence = integerOf(fields.get('n'));
  const lamport = countOf(fields.get('l'));
  const version = countOf(fields.get('v'));
  const term = countOf(fields.get('t'));
  const leader = fields.has('h') ? leaderOf(fields.get('h')) : undefined;
  const gossip = fields.has('g') ? listOf(fields.get('g'))?.map(claimOf) : [];
  const message = messageOf(fields);
  if (from === undefined || to === undefined || lamport === undefined) return;
  if (sequence === undefined || sequence < 0 || !Number.isSafeInteger(sequence)) return;
  if (version === undefined || term === undefined || message === undefined) return;
  if (fields.has('h') && leader === undefined) return;
  if (gossip === undefined || !gossip.every((claim) => claim !== undefined)) return;
  return { from, to, sequence, lamport, version, term, leader, gossip, message };
}

function messageOf(fields: Fields): RingMessage | undefined {
  const kind = asciiOf(fields.get('k'));
  const seq = countOf(fields.get('s'));
  const round = countOf(fields.get('r'));
  switch (kind) {
    case 'ping':
    case 'ack':
      return seq === undefined ? undefined : { kind, seq };
    case 'ping-request':
    case 'vouch': {
      const member = memberOf(listOf(fields.get('m')));
      return seq === undefined || member === undefined ? undefined : { kind, seq, member };
    }
    case 'news':
      return { kind };
    case 'sync': {
      const digest = countOf(fields.get('d'));
      return digest === undefined ? undefined : { kind, digest };
    }
    case 'sync-page': {
      const wanted = flagOf(fields.get('y'));
      return wanted === undefined ? undefined : { kind, wanted };
    }
    case 'pre-vote':
    case 'vote':
    case 'start-election':
      return round === undefined ? undefined : { kind, round };
    case 'pre-vote-answer':
    case 'vote-answer': {
      const granted = flagOf(fields.get('y'));
      return round === undefined || granted === undefined ? undefined : { kind, round, granted };
    }
    default:
      return undefined;
  }
}

function leaderOf(value: BencodeValue | undefined): LeaderInfo | undefined {
  const list = listOf(value);
  if (list?.length !== 5) return undefined;
  const member = memberOf(list.slice(0, 2));
  const [term, grant, leaseMs] = list.slice(2).map(countOf);
  if (member === undefined || term === undefined || grant === undefined || leaseMs === undefined) return;
  return { member, term, grant, leaseMs };
}

function memberOf(list: readonly BencodeValue[] | undefined): MemberId | undefined {
  if (list?.length !== 2) return undefined;
  const slot = asciiOf(list[0]);
  const generation = countOf(list[1]);
  return slot === undefined || !generation ? undefined : { slot, generation };
}

function claimOf(value: BencodeValue): Claim | undefined {
  const list = listOf(value);
  if (list?.length !== 4 && list?.length !== 7) return undefined;
  const member = memberOf(list.slice(0, 2));
  const incarnation = countOf(list[2]);
  const standing = standings[countOf(list[3]) ?? -1];
  if (member === undefined || incarnation === undefined || standing === undefined) return undefined;
  const claim = { member, incarnation, standing };
  const accusing = standing === 'suspect' || standing === 'silent';
  if (accusing !== (list.length === 7)) return undefined;
  if (!accusing) return claim;
  const accuser = memberOf(list.slice(4, 6));
  const silentMs = countOf(list[6]);
  return accuser === undefined || silentMs === undefined ? undefined : { ...claim, accuser, silentMs };
}

function flagOf(value: BencodeValue | undefined): boolean | undefined {
  const count = countOf(value);
  return count === 0 || count === 1 ? count === 1 : undefined;
}

function countOf(value: BencodeValue | undefined): number | undefined {
  const count = integerOf(value);
  return count !== undefined && isCount(count) && count < MAX_COUNT ? count : undefined;
}

/** Decodes a slot name or message kind: 1 to 64 visible ASCII characters. */
function asciiOf(value: BencodeValue | undefined): string | undefined {
  const bytes = bytesOf(value);
  if (bytes === undefined || bytes.length === 0 || bytes.length > 64) return undefined;
  return bytes.every((byte) => byte > 0x20 && byte < 0x7f) ? String.fromCharCode(...bytes) : undefined;
}

/** Compares in constant time to prevent timing attacks. */
function sameTag(digest: Uint8Array, datagram: Uint8Array): boolean {
  let difference = 0;
  for (let index = 0; index < TAG_BYTES; index += 1)
    difference |= digest[index]! ^ datagram[KEY_ID_BYTES + index]!;
  return difference === 0;
}
