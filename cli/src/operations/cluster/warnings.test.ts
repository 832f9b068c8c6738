import { type ApiClient, ApiError, ClusterSpec } from '@skep/contract';
import { expect, it } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { warnOfOutage } from './warnings.ts';

const spec = ClusterSpec.parse({ name: 'lab', groups: { db: { count: 3, command: 'db' } } });
const nodes = ['db-1', 'db-2', 'db-3'].map((slot) => ({
  slot,
  group: 'db',
  state: 'serving',
  health: 'healthy',
  program: { state: 'ready' },
}));
const oldApi = {
  listWarnings: () => Promise.reject(new ApiError(404, 'Unknown path')),
  getCluster: async () => ({ spec, nodes }),
} as unknown as ApiClient;

it.each([
  [['db-1'], []],
  [['db-1', 'db-2'], [expect.stringContaining('With db-1, db-2, 2 of 3 nodes of db are down.')]],
  [['db-1', 'db-2', 'db-3'], []],
])('works out the warnings for %j itself if the control API is too old', async (slots, expected) => {
  const notes: string[] = [];
  const output = { note: (line: string) => notes.push(line) } as unknown as Context['output'];
  await warnOfOutage({ output }, { api: oldApi, cluster: 'lab' }, slots);
  expect(notes).toEqual(expected);
});
