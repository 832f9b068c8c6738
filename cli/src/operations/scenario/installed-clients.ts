/** Finds the BitTorrent clients that a runner's nodes lack. */

import { spawnSync } from 'node:child_process';
import { clientPrograms, type Layout, sizedGroups } from '@skep/contract';
import type { ClientPlace } from '../../runners/interface/runner.ts';

/** Missing packages by shell. A study checks each variant, and a container is slow to start. */
const knownMissing = new Map<string, string[]>();

export function describeMissingClients(cluster: Layout, { shell, advice }: ClientPlace): string | undefined {
  const missing = sizedGroups(cluster)
    .flatMap(({ client, count }) => (client && count > 0 && clientPrograms[client]?.debian) || [])
    .filter((name) => missingPackages(shell).includes(name));
  return missing.length === 0 ? undefined : advice([...new Set(missing)].join(' '));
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
