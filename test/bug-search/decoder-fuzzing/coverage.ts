/** Asks V8 which blocks of code have run. It sees only modules that load after `Coverage` has started. */
import { readFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';

export class Coverage {
  /** The short string literals of each file that has run. */
  readonly words: string[] = [''];
  readonly #session = new Session();
  readonly #files = new Set<string>();
  /** For each function, a flag per character that has run. */
  readonly #seen = new Map<string, Buffer>();

  async start(): Promise<void> {
    this.#session.connect();
    await this.#session.post('Profiler.enable');
    await this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** Returns whether new code has run since the last call. With `remember`, that code is no longer new. */
  async hasGrown({ remember }: { remember: boolean }): Promise<boolean> {
    const { result } = await this.#session.post('Profiler.takePreciseCoverage');
    let hasGrown = false;
    for (const { url, functions } of result) {
      if (!/^file:.*\/(host\/src|p2p-core\/src|planted)/.test(url)) continue;
      for (const { ranges } of functions) {
        const { startOffset: base, endOffset, count } = ranges[0]!;
        if (count === 0) continue;
        // Compare characters, because V8 merges neighbouring blocks whenever their counts are equal.
        const ran = Buffer.alloc(endOffset - base);
        for (const range of ranges)
          ran.fill(Math.min(1, range.count), range.startOffset - base, range.endOffset - base);
        const key = `${url} ${base}`;
        const seen = this.#seen.get(key) ?? Buffer.alloc(ran.length);
        if (!ran.some((flag, at) => flag > seen[at]!)) continue;
        hasGrown = true;
        if (!remember) continue;
        this.#seen.set(key, Buffer.from(ran.map((flag, at) => flag | seen[at]!)));
        this.#readWords(url);
      }
    }
    return hasGrown;
  }

  #readWords(url: string): void {
    if (this.#files.has(url)) return;
    this.#files.add(url);
    const literals = readFileSync(new URL(url), 'latin1').match(/(?<=')[\w.:][\w.: -]{0,19}(?=')/g);
    this.words.push(...new Set(literals));
  }
}
