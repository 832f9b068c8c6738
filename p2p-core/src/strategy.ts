/** The types of a strategy file. See docs/reference/strategies.md. */
import type { ReputationPolicy } from './reputation/policy.ts';
import type { PiecePolicy } from './torrent/download/piece-policy.ts';
import type { BlockPolicy } from './torrent/upload/block-policy.ts';
import type { ChokePolicy } from './torrent/upload/choke-policy.ts';

/** The decisions that a strategy can replace. */
export type Decisions = PiecePolicy & ChokePolicy & BlockPolicy & Pick<ReputationPolicy, 'rate' | 'onReport'>;

/** One peer's strategy. The cluster's strategy makes each decision that it leaves out. */
export type Strategy = Partial<Decisions>;

/** The argument of a strategy file's default export, which is called once for each peer and returns a `Strategy`. */
export interface StrategySetup {
  /** Reads a parameter from the group's `params`. Call it for every parameter before you return the strategy. */
  param(name: string, fallback: number): number;
  param(name: string, fallback: boolean): boolean;
  param(name: string, fallback: string): string;
  /**
   * Sets this peer's value of a metric. The group's result is the median of its peers' last values. A name that
   * ends in `Ms`, `Bytes`, `BytesPerSecond` or `Share` has that unit.
   */
  record(name: string, value: number | string): void;
  /** The decisions of the cluster's strategy, which is Skep's own or `textbook`, with its reputation policy. */
  readonly defaults: Decisions;
}
