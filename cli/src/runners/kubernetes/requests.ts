import { readFileSync } from 'node:fs';
import {
  chooseShaping,
  declaredGroup,
  plannedCluster,
  plannedMembers,
  runnerAbilities,
} from '@skep/contract';
import { amountOf, networkRequests } from '@skep/control-api/pods';
import type { RunSize } from '@skep/experiments';
import { parse } from 'yaml';
import { builtFile } from '../../basics/programs.ts';
import type { RunnerFlags } from '../interface/flags.ts';
import type { Reservation } from '../interface/runner.ts';
import { valuesOf } from './release.ts';

type Values = { nodes?: { resources?: { requests?: Record<string, unknown> } } };

/** Sums the requests of a run's pods. It reads the chart's defaults and --values, and does not ask the cluster. */
export function requestsOf({ plan, nodes }: RunSize, flags: RunnerFlags): Reservation {
  const layers: Values[] = [
    parse(readFileSync(builtFile('charts/skep/values.yaml'), 'utf8')),
    valuesOf(flags),
  ];
  const requests = Object.assign({}, ...layers.map((values) => values.nodes?.resources?.requests));
  const spec = plannedCluster(plan);
  // A group's image runs in a second container, with the same requests as the agent.
  const images = plannedMembers(plan).filter(({ group }) => {
    const { image, build } = declaredGroup(spec, group) ?? {};
    return image ?? build;
  }).length;
  const helpers = chooseShaping(spec, runnerAbilities.kubernetes) === 'kernel' ? nodes : 0;
  const sum = (name: 'cpu' | 'memory') =>
    (nodes + images) * amountOf(String(requests[name] ?? 0)) + helpers * amountOf(networkRequests[name]);
  return { cpus: sum('cpu'), memoryBytes: sum('memory') };
}
