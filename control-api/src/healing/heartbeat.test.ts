import { tableKeys } from '@skep/contract';
import { expect, it } from 'vitest';
import { MemoryStore } from '../stores/memory.ts';
import { createVirtualHost } from '../testing/virtual-host.ts';
import { Heartbeat } from './heartbeat.ts';

it('writes a heartbeat every ten seconds and recovers from store failures', async () => {
  const { host, advance } = createVirtualHost();
  const store = new MemoryStore();
  const errors: string[] = [];
  let returns = 0;
  const options = {
    version: '1.2.3',
    countHealth: () => ({ ServingNodes: 3, UnreadyPrograms: 1, NearlyFullDisks: 0, MissingImages: 0 }),
    onError: (message: string) => errors.push(message),
    onReturn: async () => {
      returns += 1;
    },
  };
  const heartbeat = new Heartbeat({ clock: host.clock, store }, options);
  const stored = async () => (await store.get(tableKeys.heartbeat))?.value;
  const startedAtMs = host.clock.wallTime();
  heartbeat.start();
  await advance(1);
  expect(await stored()).toMatchObject({ atMs: startedAtMs, version: '1.2.3' });

  const { commit } = store;
  store.commit = () => Promise.reject(new Error('full'));
  await advance(40_000);
  expect(errors).toEqual(['could not write the heartbeat: Error: full']);
  store.commit = commit;
  expect(returns).toBe(0);
  await store.commit([{ key: tableKeys.heartbeat, expectedVersion: 1, put: { atMs: 0, version: 'other' } }]);
  await advance(10_000);
  expect(await stored()).toMatchObject({ atMs: startedAtMs + 50_000, version: '1.2.3' });

  // The 50 s gap between heartbeats was above the 40 s limit, so `onReturn` was called.
  expect(returns).toBe(1);
  await advance(60_000);
  expect(returns).toBe(1);

  heartbeat.stop();
  await advance(60_000);
  expect(await stored()).toMatchObject({ atMs: startedAtMs + 110_000, version: '1.2.3' });
});
