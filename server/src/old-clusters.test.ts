import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiClient } from '@skep/contract';
import { expect, it, onTestFinished } from 'vitest';
import { type Installation, settleOldClusters } from './old-clusters.ts';

it('lets only a new installation decide about old clusters and studies', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-volume-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ended: unknown[] = [];
  const api = {
    listClusters: async () => [{ name: 'bees', state: 'active' }],
    deleteCluster: async ({ params }: { params: { cluster: string } }) => ended.push(params.cluster),
  } as unknown as ApiClient;
  const all = [
    { id: 'open', state: 'running' },
    { id: 'done', state: 'finished' },
  ];
  const studies = { studies: () => all, cancelStudy: async (id: string) => ended.push(id) } as never;
  const start = (id: string, oldClusters: Installation['oldClusters']) =>
    settleOldClusters({ api, studies }, directory, { id, oldClusters });
  await start('first', 'resume');
  await start('first', 'refuse');
  await start('first', 'delete');
  for (const _ of ['start', 'restart'])
    await expect(start('second', 'refuse')).rejects.toThrow('left cluster bees, study open on the volume');
  expect(ended).toEqual([]);
  await start('second', 'delete');
  expect(ended).toEqual(['open', 'bees']);
});
