import { rulesOf } from '@skep/contract';
import { expect, it, vi } from 'vitest';
import type { LaunchRequest } from '../../ports/launcher.ts';
import { markMovablePods } from './budgets.ts';
import { imageProbePod } from './image-probe.ts';
import { podOf } from './manifests.ts';

const parts = { release: 'skep', image: 'skep', pod: { resources: { limits: { memory: '512Mi' } } } };

function podFor(slot: string, group: string) {
  const machine = { clusterUid: 'u', slot, generation: 1, attempt: 1, token: 'a'.repeat(64) };
  const config = { cluster: 'lab', role: 'program', group } as LaunchRequest['config'];
  return podOf(parts, { machine, config, rules: rulesOf({}) }, 'owner', []);
}

it('spreads the pods of each group by themselves', () => {
  const { spec } = podFor('db-1', 'db');
  const [{ labelSelector }] = Reflect.get(spec, 'topologySpreadConstraints');
  expect(podFor('db-2', 'db').metadata.labels).toMatchObject(labelSelector.matchLabels);
  expect(podFor('web-1', 'web').metadata.labels).not.toMatchObject(labelSelector.matchLabels);
});

it('lets autoscalers move a pod only while its group has a budget', async () => {
  const [stay, move] = ['karpenter.sh/do-not-disrupt', 'cluster-autoscaler.kubernetes.io/safe-to-evict'];
  const pods = [podFor('db-1', 'db'), podFor('web-1', 'web')];
  expect(pods[1]!.metadata.annotations).toMatchObject({ [stay]: 'true', [move]: 'false' });
  const patch = vi.fn();
  const mark = (ofUser = {}) => markMovablePods({ patch }, pods as never, new Map([['db', 2]]), ofUser);
  await mark();
  await mark({ [stay]: 'true' });
  expect(patch.mock.calls).toEqual([
    ['pods/skep-u-db-1-1.1', { metadata: { annotations: { [stay]: 'false', [move]: 'true' } } }],
    ['pods/skep-u-db-1-1.1', { metadata: { annotations: { [move]: 'true' } } }],
  ]);
});

it('gives the probe of an image the service account of its group, which may have the pull secrets', () => {
  const probe = { image: 'app', serviceAccount: 'puller', id: 'a' };
  expect(imageProbePod(parts, probe, 'owner', []).spec.serviceAccountName).toBe('puller');
});
