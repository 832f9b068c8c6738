/** The current conditions of one machine, shared by its shaped sockets, disk and clock. */
import { formatIp, parseIp } from '../address.ts';
import type { Conditions, PathConditions } from '../conditions.ts';
import type { Clock, Random } from '../host.ts';
import { DiskShape } from './disk.ts';
import { Link } from './link.ts';

/** Linux's minimum and maximum retransmission timeouts, and its retry limit (tcp_retries2). */
export const MIN_RETRY_MS = 200;
export const MAX_RETRY_MS = 120_000;
const TCP_RETRIES = 15;

/** Conditions for traffic with one remote host. */
export interface Path {
  readonly delayMs: number;
  readonly jitterMs: number;
  readonly lossRate: number;
  readonly duplicateRate: number;
  readonly reorderRate: number;
  readonly isCutIn: boolean;
  readonly isCutOut: boolean;
  /** True if the path does not affect outgoing traffic. Bandwidth limits may still apply. */
  readonly isPlain: boolean;
}

const plain: Path = pathFrom({ with: 'any' });

export class Shape {
  readonly clock: Clock;
  readonly random: Random;
  readonly up: Link;
  readonly down: Link;
  readonly disk: DiskShape;
  skewMs = 0;
  /** Default for hosts that have no entry in `#paths`. */
  #anyPath = plain;
  #paths = new Map<string, Path>();
  readonly #listeners = new Set<() => void>();

  constructor(components: { clock: Clock; random: Random }) {
    this.clock = components.clock;
    this.random = components.random;
    this.up = new Link(components.clock);
    this.down = new Link(components.clock);
    this.disk = new DiskShape(components);
  }

  /** Throws RangeError and changes nothing if a value is out of range. */
  set(conditions: Conditions): void {
    check(conditions);
    const { link, paths = [], clock, disk } = conditions;
    this.skewMs = clock?.skewMs ?? 0;
    this.disk.set(disk ?? {});
    this.#paths = new Map();
    this.#anyPath = plain;
    for (const path of paths) {
      if (path.with === 'any') {
        this.#anyPath = pathFrom(path);
        break;
      }
      const state = pathFrom(path);
      for (const host of path.with) {
        const plain = canonicalHost(host);
        if (!this.#paths.has(plain)) this.#paths.set(plain, state);
      }
    }
    this.up.setRate(link?.upBytesPerSecond ?? Number.POSITIVE_INFINITY);
    this.down.setRate(link?.downBytesPerSecond ?? Number.POSITIVE_INFINITY);
    for (const listener of [...this.#listeners]) listener();
  }

  /** Returns the path for an IP literal. Host names get the default path. */
  pathOf(host: string): Path {
    return this.#paths.size === 0 ? this.#anyPath : (this.#paths.get(canonicalHost(host)) ?? this.#anyPath);
  }

  /** Whether any conditions apply only to specific hosts. */
  get hasNamedPaths(): boolean {
    return this.#paths.size > 0;
  }

  /** Calls `listener` after each change, until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the one-way delay of `path`, including random jitter. */
  drawDelayMs(path: Path): number {
    return path.delayMs + (path.jitterMs > 0 ? path.jitterMs * this.random.float() : 0);
  }

  /**
   * Returns a random total retransmission delay. The timeout starts at `retryMs` and doubles after each loss
   * (RFC 6298, 5.5).
   */
  drawRetriesMs({ lossRate }: Path, retryMs: number): number {
    let lateMs = 0;
    for (let retry = 0; retry < TCP_RETRIES && this.draw(lossRate); retry++)
      lateMs += Math.min(MAX_RETRY_MS, retryMs * 2 ** retry);
    return lateMs;
  }

  /**
   * Runs a user callback and returns whether it threw. An exception is rethrown from a timer, so that the
   * inner Host reports it and the caller can continue.
   */
  callGuarded(callback: () => void): boolean {
    try {
      callback();
      return false;
    } catch (error) {
      this.clock.setTimer(0, () => {
        throw error;
      });
      return true;
    }
  }

  /** Returns true with probability `rate`. A rate of 0 does not advance the random sequence. */
  draw(rate: number): boolean {
    return rate > 0 && this.random.float() < rate;
  }
}

function pathFrom(path: PathConditions): Path {
  const { delayMs = 0, jitterMs = 0, lossRate = 0, duplicateRate = 0, reorderRate = 0, cut } = path;
  const isCutOut = cut === 'both' || cut === 'out' || lossRate === 1;
  const isPlain = !isCutOut && delayMs + jitterMs + lossRate + duplicateRate + reorderRate === 0;
  const isCutIn = cut === 'both' || cut === 'in';
  return { delayMs, jitterMs, lossRate, duplicateRate, reorderRate, isCutIn, isCutOut, isPlain };
}

function canonicalHost(host: string): string {
  const bytes = parseIp(host);
  return bytes === undefined ? host : formatIp(bytes);
}

function check({ link = {}, paths = [], clock = {}, disk = {} }: Conditions): void {
  for (const [name, rate] of Object.entries({ ...link, diskBytesPerSecond: disk.bytesPerSecond }))
    if (rate !== undefined && !(rate > 0)) throw new RangeError(`${name} must be above 0, but is ${rate}`);
  for (const group of [...paths, clock, disk])
    for (const [name, value] of Object.entries(group)) {
      if (typeof value !== 'number') continue;
      const isRate = name.endsWith('Rate');
      const fits = name === 'skewMs' ? Number.isFinite(value) : value >= 0 && (!isRate || value <= 1);
      if (!fits || value === Number.POSITIVE_INFINITY)
        throw new RangeError(
          `${name} cannot be ${value}; use 0 to 1 for probabilities and at least 0 for delays`,
        );
    }
}
