/** Records whether EC2 slowed the machines of a run down. */
import { formatMachineId, type InstanceCounters, type NodeView, type RunRecord } from '@skep/contract';

export class InstanceWatch {
  readonly #first = new Map<string, InstanceCounters>();
  /** The rise of each machine's counters since its first report of the run. Undefined outside AWS. */
  rises: RunRecord['instances'];

  update(nodes: readonly NodeView[]): void {
    for (const node of nodes) {
      if (node.instance === undefined) continue;
      const name = formatMachineId(node);
      const first = this.#first.get(name) ?? node.instance;
      this.#first.set(name, first);
      const { type, cpuMs, stealMs, exceeded } = node.instance;
      const packets = Object.entries(exceeded).map(([key, count]) => [
        key,
        count - (first.exceeded[key] ?? count),
      ]);
      this.rises ??= {};
      this.rises[name] = {
        type,
        cpuMs: cpuMs - first.cpuMs,
        stealMs: stealMs - first.stealMs,
        exceeded: Object.fromEntries(packets),
      };
    }
  }
}
