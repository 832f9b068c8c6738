/** Keeps a new installation of the Helm chart from starting the work that an earlier one left on the volume. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ApiClient, hasEnded } from '@skep/contract';
import type { StudyService } from '@skep/experiments/study';
import { writeAtomic } from './state-files.ts';

export interface Installation {
  readonly id: string;
  readonly oldClusters: 'refuse' | 'resume' | 'delete';
}

/** Call this before the control API starts. Rejects if the user must decide. */
export async function settleOldClusters(
  { api, studies }: { api: ApiClient; studies?: Pick<StudyService, 'studies' | 'cancelStudy'> | undefined },
  directory: string,
  { id, oldClusters }: Installation,
): Promise<void> {
  const file = join(directory, 'installation');
  if (existsSync(file) && readFileSync(file, 'utf8') === id) return;
  const clusters = (await api.listClusters({})).filter(({ state }) => state === 'active');
  const open = studies?.studies().filter((study) => !hasEnded(study)) ?? [];
  const names = [...clusters.map(({ name }) => `cluster ${name}`), ...open.map(({ id }) => `study ${id}`)];
  if (oldClusters === 'refuse' && names.length > 0)
    throw new Error(
      `An earlier installation left ${names.join(', ')} on the volume. ` +
        "Set the chart's value `oldClusters` to `resume` or `delete`. Both keep the disks of programs, and the results of finished runs.",
    );
  if (oldClusters === 'delete') {
    for (const study of open) await studies!.cancelStudy(study.id);
    for (const { name } of clusters) await api.deleteCluster({ params: { cluster: name } });
  }
  writeAtomic(file, id);
}
