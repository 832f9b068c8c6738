/** Limits the uploads of strangers to an index node. */
import { toHex } from '../bytes.ts';
import { parseIp } from '../host/address.ts';
import type { Clock } from '../host/host.ts';
import { IndexError } from './errors.ts';

const DAY_MS = 24 * 3_600_000;
const UPLOADS_PER_DAY = 1_000;
const MAX_GROUPS = 100_000;
/** Each running upload can hold 4 MiB. Strangers may use only half of the places. */
const MAX_RUNNING = 32;
const MAX_RUNNING_PER_GROUP = 4;

export class Quota {
  /** IP addresses without a daily limit. */
  exempt: ReadonlySet<string> = new Set();
  readonly #clock: Clock;
  readonly #uploadsToday = new Map<string, number>();
  /** The address group of each running upload, or undefined if its sender is exempt. */
  readonly #running: (string | undefined)[] = [];
  #dayStartMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#dayStartMs = clock.now();
  }

  /** Runs an upload from an IP address, or rejects with IndexError `over-quota`. Invalid uploads count too. */
  async run(ip: string, upload: () => Promise<void>): Promise<void> {
    const group = this.exempt.has(ip) ? undefined : groupOf(ip);
    if (!this.#hasRoomFor(group))
      throw new IndexError('over-quota', 'Too many uploads are running. Try again.');
    if (group !== undefined) this.#charge(group);
    this.#running.push(group);
    try {
      await upload();
    } finally {
      this.#running.splice(this.#running.indexOf(group), 1);
    }
  }

  #hasRoomFor(group: string | undefined): boolean {
    if (group === undefined) return this.#running.length < MAX_RUNNING;
    const own = this.#running.filter((other) => other === group);
    return this.#running.length < MAX_RUNNING / 2 && own.length < MAX_RUNNING_PER_GROUP;
  }

  #charge(group: string): void {
    if (this.#clock.now() - this.#dayStartMs >= DAY_MS) {
      this.#dayStartMs = this.#clock.now();
      this.#uploadsToday.clear();
    }
    const used = this.#uploadsToday.get(group) ?? 0;
    if (used >= UPLOADS_PER_DAY || (used === 0 && this.#uploadsToday.size >= MAX_GROUPS))
      throw new IndexError(
        'over-quota',
        'Your network has added too many torrents today. Try again tomorrow.',
      );
    this.#uploadsToday.set(group, used + 1);
  }
}

/** The /24 of an IPv4 address, or the /48 of an IPv6 address. */
function groupOf(ip: string): string {
  const bytes = parseIp(ip) ?? new Uint8Array(0);
  return toHex(bytes.subarray(0, bytes.length === 4 ? 3 : 6));
}
