/** The ring of bootstrap nodes. They monitor each other and elect a leader, which redeploys dead machines. */

export { maxLamportTimeAtAge, maxTermAtAge } from './age-limits.ts';
export {
  checkConfiguration,
  type RingConfiguration,
  RingError,
  type RingErrorCode,
  type RingMember,
} from './configuration.ts';
export type { LeaseAnswer } from './election/leadership.ts';
export type { RingEvent, RingFact } from './events.ts';
export type { RedeploymentAnswer, RedeploymentRequest, SlotDeath } from './healer.ts';
export { LamportClock } from './lamport.ts';
export type { DeathCause, MemberId, MemberState } from './member.ts';
export type { RingKeys } from './messages.ts';
export { type Authority, createRing, type Ring, type RingComponents, type RingOptions } from './ring.ts';
export type { DropCause, RingMemberStatus, RingStatus } from './step.ts';
export { defaultTiming, type RingTiming } from './timing.ts';
