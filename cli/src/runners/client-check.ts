/** Checks before a run that a runner can start the scenario's mix of clients and shape its network. */
import { spawnSync } from 'node:child_process';
import {
  type ClientSupport,
  clientPrograms,
  clientRefusal,
  hasGroupWith,
  plannedCluster,
  type ScenarioIssue,
  type ScenarioPlan,
  sizedGroups,
} from '@skep/contract';

/** The place where a runner starts other clients. */
export interface ClientPlace {
  readonly support: ClientSupport;
  /** A command line that starts a shell like that of a node. Absent if the nodes are on other computers. */
  readonly shell?: readonly [string, ...string[]];
  /** Tells the user how to get these Debian packages. */
  advice?(packages: string): string;
}

/** Missing packages by shell. A study checks each variant, and a container is slow to start. */
const knownMissing = new Map<string, string[]>();

/** `place` is undefined if the runner cannot start other clients. */
export function clientIssues(plan: ScenarioPlan, place: ClientPlace | undefined): ScenarioIssue[] {
  const path = ['cluster', 'groups'];
  const cluster = plannedCluster(plan);
  const refusal = clientRefusal(cluster, place?.support);
  if (refusal !== undefined) return [{ path, message: refusal }];
  if (!place?.shell || !place.advice || !hasGroupWith(cluster, 'client')) return [];
  const needed = sizedGroups(cluster).map(
    ({ client, count }) => client && count > 0 && clientPrograms[client]?.debian,
  );
  const missing = missingPackages(place.shell).filter((name) => needed.includes(name));
  return missing.length === 0 ? [] : [{ path, message: place.advice(missing.join(' ')) }];
}

/** Empty if the shell does not start. The runner then reports its missing engine or image itself. */
function missingPackages(shell: readonly [string, ...string[]]): string[] {
  const key = shell.join(' ');
  if (!knownMissing.has(key)) {
    const lines = Object.values(clientPrograms).map(
      ({ probe, debian }) => `(${probe}) >/dev/null || echo ${debian}`,
    );
    const { stdout } = spawnSync(shell[0], [...shell.slice(1), '-c', lines.join('\n')], { encoding: 'utf8' });
    knownMissing.set(key, stdout?.match(/\S+/g) ?? []);
  }
  return knownMissing.get(key)!;
}
