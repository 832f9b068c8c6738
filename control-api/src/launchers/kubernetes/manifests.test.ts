import { rulesOf } from '@skep/contract';
import { expect, it } from 'vitest';
import type { LaunchRequest } from '../../ports/launcher.ts';
import { podOf } from './manifests.ts';

function podFor(slot: string, group: string) {
  const machine = { clusterUid: 'u', slot, generation: 1, attempt: 1, token: 'a'.repeat(64) };
  const config = { cluster: 'lab', role: 'program', group } as LaunchRequest['config'];
  const parts = { release: 'skep', image: 'skep', pod: { resources: { limits: { memory: '512Mi' } } } };
  return podOf(parts, { machine, config, rules: rulesOf({}) }, 'owner', []);
}

it('spreads the pods of each group by themselves', () => {
  const { spec } = podFor('db-1', 'db');
  const [{ labelSelector }] = Reflect.get(spec, 'topologySpreadConstraints');
  expect(podFor('db-2', 'db').metadata.labels).toMatchObject(labelSelector.matchLabels);
  expect(podFor('web-1', 'web').metadata.labels).not.toMatchObject(labelSelector.matchLabels);
});
