import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished, vi } from 'vitest';
import { awaitRestart } from './pod-status.ts';
import * as target from './target.ts';

it('names a deployment that is scaled to 0 at once, instead of waiting for its pod', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const deployment = { kind: 'Deployment', metadata: {}, spec: { replicas: 0 } };
  vi.spyOn(target, 'call')
    .mockResolvedValueOnce(JSON.stringify({ items: [deployment] }))
    .mockRejectedValue(new Error('It has gone on waiting.'));
  const place = { kubeconfig: 'config', context: 'test', namespace: 'lab' };
  const waiting = awaitRestart(place, createNodeHost().clock, new AbortController().signal);
  await expect(waiting).rejects.toThrow(/scaled to 0\. Run `kubectl scale .*--replicas=1/);
});
