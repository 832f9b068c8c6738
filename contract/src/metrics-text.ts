/** Writes the Prometheus text format, for the `/metrics` of agents and of the control API. */

export type Labels = Readonly<Record<string, string>>;

export const metricsContentType = 'text/plain; version=0.0.4; charset=utf-8';

/** Torrent names come from strangers and can be very long. */
const maxLabelLength = 200;

export class MetricsText {
  /** The format requires the samples of a metric to stand together. */
  readonly #linesByName = new Map<string, string[]>();

  /** Adds a sample of `skep_NAME`, unless `value` is undefined. A name that ends in `_total` is a counter. */
  add(name: string, help: string, labels: Labels, value: number | boolean | undefined): void {
    if (value === undefined) return;
    let lines = this.#linesByName.get(name);
    if (lines === undefined) {
      const type = name.endsWith('_total') ? 'counter' : 'gauge';
      lines = [`# HELP skep_${name} ${help}`, `# TYPE skep_${name} ${type}`];
      this.#linesByName.set(name, lines);
    }
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`);
    lines.push(`skep_${name}${pairs.length > 0 ? `{${pairs.join()}}` : ''} ${Number(value)}`);
  }

  toString(): string {
    return `${[...this.#linesByName.values()].flat().join('\n')}\n`;
  }
}

/** The format has no escapes for control characters other than the line feed, so they become spaces. */
function escapeLabel(text: string): string {
  return text
    .slice(0, maxLabelLength)
    .toWellFormed()
    .replace(/[\\"]/g, '\\$&')
    .replace(/\p{Cc}/gu, (character) => (character === '\n' ? '\\n' : ' '));
}
