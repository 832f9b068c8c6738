/** Plans a run on a lasting cluster. See docs/how-to/rehearse-a-release.md#test-a-deployed-cluster. */

import {
  type ClusterView,
  effectiveSpec,
  fileField,
  fileForm,
  formatTime,
  hasEnded,
  hasOwnCommand,
  hasSeparateClients,
  isProgram,
  isUpdating,
  lastingRefusals,
  numberOf,
  prefixOf,
  type RunTarget,
  type RunView,
  rulesOf,
  ScenarioForm,
  type ScenarioIssue,
  type ScenarioPlan,
  sizedGroups,
  withNodePaths,
} from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import { isFields } from './merge-patch.ts';
import { ScenarioError, ScenarioSource } from './scenario-source.ts';
import type { Setting } from './variants.ts';

/** A deployment builds its image first, and then takes minutes for each machine. */
export const UPDATE_LIMIT = '1h';

/** The options of `planStudy` for a run of the scenario `text` on this cluster. */
export function optionsForCluster(
  text: string,
  view: ClusterView,
  { runner, awaitsUpdate }: { readonly runner: string; readonly awaitsUpdate?: boolean | undefined },
): { target: RunTarget; check: (plan: ScenarioPlan) => ScenarioIssue[]; runner: string } {
  const target = { cluster: view.name, shape: shapeOf(view), ...(awaitsUpdate && { awaitsUpdate }) };
  const check = (plan: ScenarioPlan) => [
    ...differences(new ScenarioSource(text).value, view),
    ...lastingRefusals(plan, effectiveSpec(view), runner),
  ];
  return { target, check, runner };
}

/** The fields that a target sets in a scenario with these fields. Throws `ScenarioError` for a cluster's spec. */
export function settingsOfTarget({ shape, awaitsUpdate }: RunTarget, written: object): Setting[] {
  if (['groups', 'bootstrap', 'peers'].some((field) => field in written)) {
    const message =
      'This file describes a cluster. A run needs a scenario, with a `timeline` or a `workload`.';
    throw new ScenarioError([{ message }]);
  }
  const defaults = awaitsUpdate ? { limit: UPDATE_LIMIT, for: '1s' } : {};
  return [
    { path: ['cluster'], value: shape, origin: ['cluster'] },
    ...('network' in written ? [{ path: ['network'], value: null, origin: ['network'] }] : []),
    ...Object.entries(defaults).flatMap(([field, value]) =>
      field in written ? [] : { path: [field], value },
    ),
  ];
}

/** Nodes may have come and gone since the deployment, so each size is the highest number that a node has. */
function shapeOf({ spec, nodes }: ClusterView): RunTarget['shape'] {
  const sizeOf = (prefix: string) =>
    Math.max(0, ...nodes.flatMap(({ slot }) => (prefixOf(slot) === prefix ? numberOf(slot) : [])));
  const groups = sizedGroups(spec).map((group) => {
    const { name, client, attack, stopGracePeriodMs } = group;
    const isIdle = hasSeparateClients({ cluster: spec, workload: { nodes: name } });
    const command = isIdle ? group.command : 'as deployed';
    return defined({
      name,
      count: isProgram(group) ? sizeOf(name) : group.count,
      command: hasOwnCommand(group) ? command : undefined,
      client,
      attack,
      stopGracePeriod: stopGracePeriodMs === undefined ? undefined : formatTime(stopGracePeriodMs),
    });
  });
  return defined({
    bootstrap: sizeOf('bootstrap'),
    index: sizeOf('index'),
    peers: sizeOf('peer'),
    heal: spec.heal,
    grace: formatTime(spec.graceMs),
    reportInterval: formatTime(spec.reportIntervalMs),
    groups:
      groups.length === 0 ? undefined : Object.fromEntries(groups.map(({ name, ...group }) => [name, group])),
  });
}

const Sections = fileForm(ScenarioForm.pick({ cluster: true, network: true }));

/** Compares the fields that the scenario has in `cluster` and `network` with the deployed ones. */
function differences(scenario: unknown, view: ClusterView): ScenarioIssue[] {
  const { name } = view;
  const spec = effectiveSpec(view);
  const { cluster, network } = Object(scenario);
  const { data } = Sections.safeParse(defined({ cluster, network }));
  const parsed = data && { ...data, cluster: withNodePaths(data.cluster) };
  const path = findDifference(defined({ cluster, network }), parsed, {
    cluster: spec,
    network: spec.network,
  });
  const message = `This differs from the running cluster ${name}. Remove the section \`${path?.[0]}\`, or deploy it first.`;
  return path === undefined ? [] : [{ path, message }];
}

/** `written` has the names and the units of files, and `parsed` is its form in a spec. Returns the path of a difference. */
function findDifference(written: unknown, parsed: unknown, deployed: unknown): string[] | undefined {
  if (!isFields(written)) return JSON.stringify(parsed) === JSON.stringify(deployed) ? undefined : [];
  for (const [field, value] of Object.entries(written)) {
    const key = Object.keys(Object(parsed)).find((each) => each === field || fileField(each).name === field);
    const path = key === undefined ? [] : findDifference(value, Object(parsed)[key], Object(deployed)[key]);
    if (path !== undefined) return [field, ...path];
  }
  return deployed === undefined ? [] : undefined;
}

/** Names the run among `runs` that has this cluster now. */
export function whyBusy(cluster: string, runs: readonly RunView[]): string | undefined {
  const other = runs.find((run) => run.cluster === cluster && !hasEnded(run));
  return (
    other && `Another run is using ${cluster}. Wait for its end, or run \`skep study cancel ${other.study}\`.`
  );
}

/** Says why no run may start on this cluster now. A fault on top of other trouble could take down a cluster that survives either. */
export function whyUnfit(
  view: ClusterView,
  faults: readonly { id: string; state: string }[],
): string | undefined {
  const { name, state, update, nodes } = view;
  if (!rulesOf(view).acceptsRuns) return `${name} belongs to another run. Name a lasting cluster.`;
  if (state === 'deleting') return `${name} is being deleted.`;
  if (isUpdating(update))
    return `A rolling update of ${name} is under way. Start the run before an update, or after it.`;
  const fault = faults.find((each) => each.state === 'active');
  if (fault !== undefined) return `Fault ${fault.id} is active in ${name}. Wait for its end, or cancel it.`;
  if (view.missing)
    return `${view.missing[0]} is missing, but a run needs a healthy cluster. See \`skep status\`.`;
  const unhealthy = nodes.find(({ health }) => health !== 'healthy');
  if (unhealthy !== undefined)
    return `${unhealthy.slot} is ${unhealthy.health}, but a run needs a healthy cluster. See \`skep status\`.`;
  const broken = nodes.find(({ program }) => program?.failedAssertion !== undefined);
  if (broken === undefined) return undefined;
  return `The assertion "${broken.program!.failedAssertion}" has failed on ${broken.slot}, and would stay silent in the run. Redeploy that node first.`;
}
