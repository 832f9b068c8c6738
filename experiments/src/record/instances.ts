/** Records whether EC2 slowed the machines of a run down, and warns about it. */
import { formatMachineId, type InstanceCounters, type NodeView, type RunRecord } from '@skep/contract';

/** A smaller share of stolen CPU time is normal. */
const MAX_STEAL_SHARE = 0.05;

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

export function instanceWarnings(runs: readonly Pick<RunRecord, 'instances'>[]): string[] {
  const all = runs.flatMap(({ instances = {} }) => Object.values(instances));
  const burstable = new Set(all.flatMap(({ type }) => (/^t\d/.test(type) ? type : [])));
  const steal = all.reduce((most, { cpuMs, stealMs }) => Math.max(most, stealMs / (cpuMs || 1)), 0);
  const limits = new Set(
    all.flatMap(({ exceeded }) => Object.keys(exceeded).filter((key) => exceeded[key]! > 0)),
  );
  return [
    burstable.size > 0 &&
      `Burstable instances (${[...burstable].join(', ')}) change their speed over time. For measurements, set ` +
        'placement.instanceTypes to a type such as c7g.large.',
    steal > MAX_STEAL_SHARE &&
      `EC2 withheld up to ${Math.round(steal * 100)}% of an instance's CPU time. Use another instance type.`,
    limits.size > 0 &&
      `EC2 queued or dropped packets above its allowances (${[...limits].join(', ')}). Use larger instances or slower links.`,
  ].filter((warning) => warning !== false);
}
