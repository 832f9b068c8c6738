import { formatEstimate } from '@skep/experiments';

/** Keeps the remarks about missing values out of a table's cells, and lists each one once. */
export class Footnotes {
  readonly #notes: string[] = [];

  /** Like `formatEstimate`, but with a number such as `[1]` in place of the remark. */
  readonly format: typeof formatEstimate = (estimate, ...rest) => {
    if (estimate?.note === undefined) return formatEstimate(estimate, ...rest);
    const { note, ...plain } = estimate;
    if (!this.#notes.includes(note)) this.#notes.push(note);
    return `${formatEstimate(plain, ...rest)} [${this.#notes.indexOf(note) + 1}]`;
  };

  get lines(): string[] {
    return this.#notes.map((note, index) => `[${index + 1}] ${note}`);
  }
}
