/** The ring's intervals and timeouts, in milliseconds on the monotonic clock. Pairs are [min, max] ranges. */
export interface RingTiming {
  /** How often each node probes its successor and one other member. */
  readonly probeIntervalMs: number;
  /**
   * Ping timeout before indirect probes start. Applies until the member's round-trip time has been measured.
   */
  readonly probeTimeoutMs: number;
  /**
   * The grace period: the minimum silence before a member is declared dead. Members survive shorter pauses.
   */
  readonly graceMs: number;
  /** How often a node compares its member list with that of a random member. */
  readonly syncIntervalMs: number;
  /** Minimum interval between TCP connection attempts to an unresponsive member. */
  readonly connectIntervalMs: number;
  /**
   * A node campaigns after this long without news of a leader, unless it still considers the leader alive.
   */
  readonly electionTimeoutMs: readonly [number, number];
  /**
   * Random delay before campaigning after the leader has died, left or stepped down. Makes split votes rare.
   */
  readonly staggerMs: readonly [number, number];
  /**
   * How long a candidate waits for a majority. Measured round-trip times scale this value, `staggerMs`,
   * `retryMs` and `resendMs` by a factor of 0.5 to 8.
   */
  readonly candidacyMs: readonly [number, number];
  /** Delay after a lost election. It doubles with each further loss, up to eight times this value. */
  readonly retryMs: readonly [number, number];
  /** Interval at which unanswered vote requests are resent. */
  readonly resendMs: number;
  /** A node campaigns only if it has reached the control API within this time. */
  readonly authorityFreshMs: number;
  /** Timeout for a control API request. */
  readonly authorityTimeoutMs: number;
  /** An elected node steps down if it cannot acquire the lease within this time. */
  readonly acquireTimeoutMs: number;
  /** The longest lease that the control API grants. Followers cap reported leases at this duration. */
  readonly leaseMs: number;
  /** Delay before retrying a failed lease request. */
  readonly leaseRetryMs: number;
  /** Initial and maximum delay before retrying a redeployment request. */
  readonly redeployRetryMs: readonly [number, number];
  /** How long a departing leader waits for a new leader. */
  readonly transferMs: number;
  /** Delay before repeating an accepted redeployment request if the machine has not been replaced. */
  readonly redeployReminderMs: number;
}

export const defaultTiming: RingTiming = {
  probeIntervalMs: 500,
  probeTimeoutMs: 200,
  graceMs: 6_000,
  syncIntervalMs: 10_000,
  connectIntervalMs: 1_000,
  electionTimeoutMs: [1_000, 2_000],
  staggerMs: [50, 150],
  candidacyMs: [500, 1_000],
  retryMs: [100, 400],
  resendMs: 150,
  authorityFreshMs: 30_000,
  authorityTimeoutMs: 3_000,
  acquireTimeoutMs: 5_000,
  leaseMs: 5_000,
  leaseRetryMs: 250,
  transferMs: 500,
  redeployRetryMs: [250, 5_000],
  redeployReminderMs: 15_000,
};
