/** Runs `skep up` and `skep nodes add` against a control API whose fake machines have a quota. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { version } from '@skep/host/version';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ADMIN_TOKEN, createWorld, FakeAgent } from '../../control-api/src/testing/world.ts';

it('fails with the reason at a full quota, and succeeds once there is room', async () => {
  const world = await createWorld(1, { version });
  const host = createNodeHost();
  const state = mkdtempSync(join(tmpdir(), 'skep-quota-'));
  onTestFinished(async () => {
    await host.close();
    rmSync(state, { recursive: true });
  });
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, async (request, remote) => {
    await world.advance(1_000);
    for (const machine of world.launcher.machines.values())
      await new FakeAgent(world, machine.request).serve();
    return world.api.handler(request, remote);
  });
  const skep = (...args: string[]) =>
    runCli([...args, '--api', `http://127.0.0.1:${server.local.port}`], state, { SKEP_TOKEN: ADMIN_TOKEN });
  const up = () => skep('up', '-c', 'bees', '--bootstrap', '1', '--index', '0', '--peers', '1');
  const refusal = { code: 7, stderr: expect.stringMatching(/The quota is full\..* run this command again/) };

  world.launcher.quota = 1;
  expect(await up()).toMatchObject(refusal);
  expect(await up()).toMatchObject(refusal);
  world.launcher.quota = 2;
  expect(await up()).toMatchObject({ code: 0, stdout: expect.stringContaining('2 nodes serving') });

  expect(await skep('nodes', 'add')).toMatchObject(refusal);
  expect(await skep('nodes', 'add', '--group', 'bootstrap')).toMatchObject(refusal);
  expect((await skep('nodes', 'add', 'bootstrap')).stderr).toContain('--group bootstrap');
  await world.advance(1_000);
  expect(await world.nodes('bees')).toHaveLength(2);
  world.launcher.quota = 3;
  expect(await skep('nodes', 'add')).toMatchObject({ code: 0, stdout: 'peer-3 is serving.\n' });
}, 120_000);
