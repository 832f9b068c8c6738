/** A year with a release, a healing and a restart of the control API on each day. Nothing may grow in its second half. */
import type { Launcher } from '@skep/control-api';
import { expect, it, onTestFinished } from 'vitest';
import { Lab, params } from './lab.ts';

const DAY_MS = 86_400_000;
const slots = ['db-1', 'db-2', 'db-3'];
const specOf = (day: number) => ({ groups: { db: { count: 3, command: `serve ${day}` } } });

it('stores as much after a year as after half of it', { tags: ['slow'] }, async () => {
  const lab = await Lab.open();
  onTestFinished(() => lab.close());
  const { api, world } = lab;
  const { launcher } = world;
  const remains: Launcher['remains'] = {
    list: async () => [...launcher.machines.values()].map(({ request }) => request.machine),
    discard: async ({ token }) => {
      expect(launcher.machines.get(token)!.alive).toBe(false);
      lab.forget(token);
    },
  };
  Object.assign(launcher, { remains });
  await world.restart();
  await api.applySpec({ params, body: specOf(0) });
  await lab.pass(10);

  const sizes: { rows: Record<string, number>; machines: number }[] = [];
  for (let day = 1; day <= 365; day++) {
    await api.applySpec({ params, body: specOf(day) });
    expect(await lab.finish()).toMatchObject({ state: 'complete' });
    launcher.crash(launcher.living(slots[day % 3]!)!.machine);
    await lab.pass(20);
    await world.restart(DAY_MS);
    await lab.pass(15);
    const rows: Record<string, number> = {};
    for (const { key } of await world.store.list('')) {
      const kind = key.startsWith('audit/') ? 'audit' : key.split('/').slice(0, 3).at(-1)!;
      rows[kind] = (rows[kind] ?? 0) + 1;
    }
    sizes.push({ rows, machines: launcher.machines.size });
  }
  // The history of redeployments has a limit of its own, which this pace reaches only on day 201.
  const half = sizes[184]!;
  // So has the audit record, which gets one entry for each release. See audit.test.ts.
  const level = (audit: number) => ({ ...half, rows: { ...half.rows, redeployments: 201, audit } });
  expect([sizes[274], sizes[364]]).toEqual([level(276), level(366)]);
  expect(sizes[364]!.machines).toBe(slots.length * 8);
  expect(await api.listNodes({ params })).toMatchObject(Array(3).fill({ health: 'healthy' }));
  expect([...launcher.volumes.keys()]).toEqual(['vol-1', 'vol-2', 'vol-3']);
});
