/**
 * Filters incoming datagrams and counts the dropped ones by reason. A datagram must be addressed to this
 * node, come from a current member, not be a replay, and have a term that is plausible for the cluster's age.
 */

import { maxTermAtAge } from './age-limits.ts';
import { memberInSlot, type RingConfiguration } from './configuration.ts';
import { type Acceptance, ReplayWindow } from './lamport.ts';
import { type MemberId, sameMember } from './member.ts';
import type { Envelope } from './messages.ts';
import type { DropCause } from './step.ts';

interface Sender {
  readonly generation: number;
  readonly window: ReplayWindow;
  /** The highest configuration version that this sender has reported. */
  version: number;
}

export class DatagramFilter {
  readonly #self: MemberId;
  #configuration: RingConfiguration;
  readonly #bySlot = new Map<string, Sender>();
  readonly #dropped: Record<DropCause, number> = {
    'too-long': 0,
    'wrong-key': 0,
    malformed: 0,
    'unknown-member': 0,
    'old-generation': 0,
    'not-for-us': 0,
    replayed: 0,
    'too-far-ahead': 0,
  };

  constructor(self: MemberId, configuration: RingConfiguration) {
    this.#self = self;
    this.#configuration = configuration;
  }

  get dropped(): Readonly<Record<DropCause, number>> {
    return { ...this.#dropped };
  }

  configure(configuration: RingConfiguration): void {
    this.#configuration = configuration;
    for (const slot of this.#bySlot.keys()) {
      if (memberInSlot(configuration, slot) === undefined) this.#bySlot.delete(slot);
    }
  }

  /** Returns undefined if the datagram must be dropped. `ageMs` is the cluster's age, if known. */
  accept(envelope: Envelope, ageMs: number | undefined): Acceptance | undefined {
    const drop =
      this.#checkMembers(envelope) ?? (isTooFarAhead(envelope, ageMs) ? 'too-far-ahead' : undefined);
    if (drop !== undefined) {
      this.countDrop(drop);
      return undefined;
    }
    const sender = this.#sender(envelope.from);
    const acceptance = sender.window.accept(envelope.sequence);
    if (!acceptance.fresh) {
      this.countDrop('replayed');
      return undefined;
    }
    sender.version = Math.max(sender.version, envelope.version);
    return acceptance;
  }

  /**
   * The highest configuration version that the member in `slot` has reported, or -1 if it has sent nothing.
   */
  versionOf(slot: string): number {
    return this.#bySlot.get(slot)?.version ?? -1;
  }

  countDrop(reason: DropCause): void {
    this.#dropped[reason] += 1;
  }

  #checkMembers({ from, to }: Envelope): DropCause | undefined {
    if (!sameMember(to, this.#self)) return 'not-for-us';
    const inSlot = memberInSlot(this.#configuration, from.slot);
    if (inSlot === undefined || from.slot === this.#self.slot) return 'unknown-member';
    if (from.generation < inSlot.generation) return 'old-generation';
    return from.generation > inSlot.generation ? 'unknown-member' : undefined;
  }

  #sender({ slot, generation }: MemberId): Sender {
    let sender = this.#bySlot.get(slot);
    if (sender?.generation !== generation) {
      sender = { generation, window: new ReplayWindow(), version: -1 };
      this.#bySlot.set(slot, sender);
    }
    return sender;
  }
}

function isTooFarAhead({ term, leader, message }: Envelope, ageMs: number | undefined): boolean {
  if (ageMs === undefined) return false;
  const round = 'round' in message ? message.round : 0;
  return Math.max(term, round, leader?.term ?? 0) > maxTermAtAge(ageMs);
}
