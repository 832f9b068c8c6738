/**
 * Network, clock and disk conditions that ShapedHost applies to a machine. Faults are expressed in these
 * terms too. An omitted field has no effect.
 */
export interface Conditions {
  /** Bandwidth limits, shared fairly by all sockets of the machine. */
  readonly link?: LinkConditions;
  /** Conditions per remote host. Only the first entry whose `with` matches applies. */
  readonly paths?: readonly PathConditions[];
  readonly clock?: ClockConditions;
  readonly disk?: DiskConditions;
}

/** The rates include IP headers. */
export interface LinkConditions {
  readonly upBytesPerSecond?: number;
  readonly downBytesPerSecond?: number;
}

export interface PathConditions {
  /**
   * IP literals of the remote hosts. The kernel also takes ranges such as `10.0.0.4-10.0.0.254`. Ranges must
   * follow all single hosts, and must not overlap.
   */
  readonly with: 'any' | readonly string[];
  /** Limits the entry to TCP and UDP packets from or to these ports. Only the kernel takes this. */
  readonly ports?: readonly number[];
  /** One-way delay of outgoing traffic. The round-trip time grows by the same amount. */
  readonly delayMs?: number;
  /** Maximum extra delay per message, uniformly distributed. TCP streams stay in order. */
  readonly jitterMs?: number;
  /** Fraction of outgoing packets lost, 0 to 1. TCP loses no data but is delayed by retransmissions. */
  readonly lossRate?: number;
  /** Fraction of datagrams that arrive twice, 0 to 1. */
  readonly duplicateRate?: number;
  /** Fraction of datagrams that are delayed so that later ones overtake them, 0 to 1. */
  readonly reorderRate?: number;
  /**
   * Direction to block. Datagrams are dropped. TCP streams stall until the cut is removed or they time out.
   */
  readonly cut?: 'both' | 'in' | 'out';
}

export interface ClockConditions {
  /** Offset added to `wallTime`. Changing it makes the wall clock jump. Monotonic time is unaffected. */
  readonly skewMs?: number;
}

export interface DiskConditions {
  /** Writes fail with `disk-full`. Reading and removing still work. */
  readonly full?: boolean;
  /** Latency added to each operation. */
  readonly delayMs?: number;
  /** Throughput limit for reads and writes combined. */
  readonly bytesPerSecond?: number;
  /** Fraction of reads (or writes, below) that fail with `io`, 0 to 1. */
  readonly readErrorRate?: number;
  readonly writeErrorRate?: number;
  /** Fraction of payload reads that return wrong data without an error, 0 to 1. */
  readonly corruptReadRate?: number;
}
