/**
 * The attackers' share of upload during the middle third of the honest downloads. Earlier, leeches have little
 * to trade, and later they need little. Attackers then also get the upload that nobody else asks for.
 */

const [from, to] = [1 / 3, 2 / 3];

interface Sample {
  /** Mean progress of the honest leeches, from 0 to 1. */
  readonly progress: number;
  /** Honest upload so far, and the part of it that went to attackers. */
  readonly sentBytes: number;
  readonly takenBytes: number;
}

export class BusyShare {
  #last: Sample = { progress: 0, sentBytes: 0, takenBytes: 0 };
  #sentBytes = 0;
  #takenBytes = 0;

  /** An interval that lies partly in the middle third counts in proportion. */
  update(sample: Sample): void {
    const last = this.#last;
    const part =
      sample.progress === last.progress
        ? Number(clamp(last.progress) === last.progress)
        : (clamp(sample.progress) - clamp(last.progress)) / (sample.progress - last.progress);
    this.#sentBytes += part * (sample.sentBytes - last.sentBytes);
    this.#takenBytes += part * (sample.takenBytes - last.takenBytes);
    this.#last = sample;
  }

  /** Undefined until the downloads reach their middle third. */
  get value(): number | undefined {
    return this.#sentBytes > 0 ? this.#takenBytes / this.#sentBytes : undefined;
  }
}

const clamp = (progress: number) => Math.min(to, Math.max(from, progress));
