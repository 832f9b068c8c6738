/** Turns a scenario with `hunt` and some faults into a plain scenario. */
import { fileField, isOwnMetric, isRunMetric } from '@skep/contract';
import { yamlOptions } from '@skep/contract/yaml-options';
import { isAlias, isMap, isSeq, parseDocument, visit } from 'yaml';
import { allNodes, endOfFaults, type HuntPlan, type TimedFault } from './targets.ts';

/** Time after the recovery for programs to become ready, and for the last reports. */
const SLACK_MS = 120_000;
const seconds = (ms: number) => `${ms / 1_000}s`;

function entryOf({ atMs, fault }: TimedFault): object {
  const fields = Object.entries(fault).flatMap(([key, value]) => {
    if (key === 'way' && value === 'both') return [];
    if (key === 'lossRate') return [[key, `${Math.round(Number(value) * 100)}%`]];
    return [[fileField(key).name, key === 'forMs' ? seconds(Number(value)) : value]];
  });
  return { at: seconds(atMs), fault: Object.fromEntries(fields) };
}

/** `plan` is the parsed form of `text`. The result keeps the comments and the layout of the user's file. */
export function scenarioWith(text: string, plan: HuntPlan, faults: readonly TimedFault[]): string {
  const document = parseDocument(text, yamlOptions);
  const inOneLine = (value: object) =>
    document.createNode(value, { flow: true, aliasDuplicateObjects: false });
  const append = (path: string[], value: object) => {
    if (!isSeq(document.getIn(path))) document.setIn(path, document.createNode([]));
    document.addIn(path, inOneLine(value));
  };
  // Replace YAML aliases by copies. Otherwise an edit below would change every use of the anchor.
  for (const key of ['expect', 'timeline']) {
    let isShared = isAlias(document.get(key));
    visit(document.get(key) as null, {
      Alias() {
        isShared = true;
      },
    });
    if (isShared)
      document.set(
        key,
        document.createNode(document.toJS(yamlOptions)[key], { aliasDuplicateObjects: false }),
      );
  }
  document.delete('hunt');
  for (const each of faults) append(['timeline'], entryOf(each));

  const quietMs = Math.ceil(endOfFaults(plan, faults) / 1_000) * 1_000;
  const { downloads, healed, metrics = [] } = plan.expect;
  const endMs = Math.max(plan.forMs, quietMs + plan.hunt.recoveryMs);
  for (const [index, { metric, holds, withinMs }] of metrics.entries()) {
    const entry = document.getIn(['expect', 'metrics', index]);
    const hasSamples = isOwnMetric(metric) || !isRunMetric(metric);
    if (!hasSamples || holds === 'always' || holds === 'never' || !isMap(entry)) continue;
    // The final values of a program that the run waits for come at its end, whenever that is.
    if (withinMs === undefined && plan.waitFor !== undefined) continue;
    if (withinMs !== undefined) for (const key of ['within', 'from']) entry.delete(key);
    entry.set('until', seconds(withinMs === undefined ? endMs : quietMs + withinMs));
  }
  const expectAt = (untilMs: number, metric: string, atLeast: unknown) =>
    append(['expect', 'metrics'], { metric, atLeast, until: seconds(untilMs) });
  if (downloads) document.setIn(['expect', 'downloads', 'within'], seconds(quietMs + downloads.withinMs));
  // `downloads` counts only a peer's first download, and not the one after it has lost its disk.
  if (downloads && faults.some(({ fault }) => 'disk' in fault && fault.disk === 'lose'))
    expectAt(quietMs + downloads.withinMs, 'complete', downloads.share);
  if (healed && faults.length === 0 && !plan.timeline.some(({ fault }) => fault)) {
    document.deleteIn(['expect', 'healed']);
    expectAt(endMs, 'serving', allNodes(plan).length);
  }
  const waitsMs = [downloads, healed, ...metrics].map((each) => quietMs + (each?.withinMs ?? 0));
  const workloadEndMs = endMs + 2 * (plan.workload?.recoveryMs ?? 0);
  const limitMs = Math.max(workloadEndMs, ...waitsMs) + SLACK_MS;
  document.set('for', seconds(endMs));
  if (limitMs > plan.limitMs) document.set('limit', seconds(limitMs));
  document.set('failFast', true);
  return document.toString({ lineWidth: 0 });
}
