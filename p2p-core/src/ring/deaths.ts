/**
 * Collects the machines that need redeployment: dead ring members from the detector, and dead machines that
 * the control API reports. Also stores the evidence of death that this node observed.
 */
import { memberInSlot, type RingConfiguration } from './configuration.ts';
import type { Death } from './detection/detector.ts';
import type { SlotDeath } from './healer.ts';
import { formatMember, type MemberId, sameMember } from './member.ts';

export class Deaths {
  #configuration: RingConfiguration;
  /** Keyed by `formatMember`. */
  readonly #evidence = new Map<string, string>();
  #reported: readonly SlotDeath[] = [];
  #reportedMs = 0;

  constructor(configuration: RingConfiguration) {
    this.#configuration = configuration;
  }

  configure(configuration: RingConfiguration): void {
    this.#configuration = configuration;
    const kept = new Set(configuration.members.map(formatMember));
    for (const key of this.#evidence.keys()) if (!kept.has(key)) this.#evidence.delete(key);
  }

  proven(member: MemberId, evidence: string): void {
    this.#evidence.set(formatMember(member), evidence);
  }

  refuted(member: MemberId): void {
    this.#evidence.delete(formatMember(member));
  }

  /** Returns undefined unless this node observed the evidence itself. */
  evidenceOf(member: MemberId): string | undefined {
    return this.#evidence.get(formatMember(member));
  }

  /** Replaces the control API's list of dead and silent machines. */
  reported(now: number, deaths: readonly SlotDeath[]): void {
    this.#reported = deaths;
    this.#reportedMs = now;
  }

  /**
   * Merges the detector's deaths with the reported ones. `hasLeft` returns whether a member has left the
   * ring.
   */
  all(
    now: number,
    memberDeaths: readonly Death[],
    hasLeft: (member: MemberId) => boolean,
  ): readonly SlotDeath[] {
    const deaths: SlotDeath[] = [];
    for (const { member, cause, silentMs } of memberDeaths) {
      const silence = silentMs === undefined ? {} : { silentMs };
      deaths.push({ ...member, reason: this.#reasonOf(member, cause), cause, ...silence });
    }
    for (const death of this.#reported) {
      const member = memberInSlot(this.#configuration, death.slot);
      if (member !== undefined && !sameMember(member, death)) continue;
      // The ring's own detector decides whether a member is silent, unless that member has left.
      if (member !== undefined && death.cause === 'silence' && !hasLeft(member)) continue;
      const { silentMs } = death;
      deaths.push(silentMs === undefined ? death : { ...death, silentMs: silentMs + now - this.#reportedMs });
    }
    return deaths;
  }

  #reasonOf(member: MemberId, cause: Death['cause']): string {
    if (cause === 'silence') return 'it was silent for longer than the grace period';
    return this.evidenceOf(member) ?? 'another member of the ring has evidence of its death';
  }
}
