import { createNodeHost } from '@skep/host/node';
import { expect, it } from 'vitest';
import { ringKeys } from './credentials.ts';

const masterSecret = new Uint8Array(32).fill(7);

it('derives different ring keys for each generation and cluster', async () => {
  const host = createNodeHost();
  const keyOf = (generation: number, clusterUid = 'a') => {
    const members = [{ slot: 'bootstrap-2', generation: 1 }] as const;
    const ring = { clusterUid, self: { slot: 'bootstrap-1', generation } as const, members };
    return ringKeys(host.compute, masterSecret, ring)['bootstrap-2'];
  };
  expect(keyOf(1)).toBe(keyOf(1));
  expect(new Set([keyOf(1), keyOf(2), keyOf(1, 'b')]).size).toBe(3);
  await host.close();
});
