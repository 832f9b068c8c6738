/** Notes which node a metric such as `isLeader` singles out during a run. A fault can then select that role. */
import { prefixOf, type RunSample } from '@skep/contract';

export class Roles {
  /** By `GROUP.NAME`: each change of a node's value. Null once the metric has had a value other than 0 and 1. */
  readonly #changes = new Map<string, { atMs: number; slot: string; isSet: boolean }[] | null>();

  add({ atMs, slot, metrics = {} }: RunSample): void {
    for (const [name, value] of Object.entries(metrics)) {
      const metric = `${prefixOf(slot)}.${name}`;
      const changes = this.#changes.get(metric);
      if (changes === null) continue;
      const wasSet = changes?.findLast((each) => each.slot === slot)?.isSet ?? false;
      if (value !== 0 && value !== 1) this.#changes.set(metric, null);
      else if (wasSet !== (value === 1))
        this.#changes.set(metric, [...(changes ?? []), { atMs, slot, isSet: !wasSet }]);
    }
  }

  /** The metrics that single out one node at the end of the run. */
  get metrics(): string[] {
    return [...this.#changes.keys()].filter((metric) => this.#holder(metric, Infinity) !== undefined);
  }

  /** A metric that was 1 only on this node just before `atMs`. */
  of(slot: string, atMs: number): string | undefined {
    return [...this.#changes.keys()].find((metric) => this.#holder(metric, atMs) === slot);
  }

  #holder(metric: string, atMs: number): string | undefined {
    const earlier = (this.#changes.get(metric) ?? []).filter((each) => each.atMs <= atMs);
    const latest = new Map(earlier.map(({ slot, isSet }) => [slot, isSet]));
    const holders = [...latest.keys()].filter((slot) => latest.get(slot));
    return holders.length === 1 ? holders[0] : undefined;
  }
}
