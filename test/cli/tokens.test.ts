/** A team shares a cluster on the process runner. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli, startCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';

it('gives a colleague a role, records the requests, and lets the owner back in', {
  timeout: 120_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-tokens-'));
  const state = join(folder, 'state');
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(folder, { recursive: true });
  });
  async function create(name: string, role: string) {
    const file = join(folder, name);
    writeFileSync(file, (await skep('tokens', 'create', name, '--role', role)).stdout);
    return ['--token-file', file];
  }
  const spec = join(folder, 'lab.yaml');
  writeFileSync(
    spec,
    JSON.stringify({ name: 'lab', groups: { db: { command: 'sleep 1d', minReady: '1s' } } }),
  );
  expectSuccess(await skep('up', spec));

  const bob = await create('bob', 'operator');
  expectSuccess(await skep('nodes', 'stop', 'db-1', ...bob));
  expectSuccess(await skep('nodes', 'start', 'db-1', ...bob));
  expectSuccess(await skep('nodes', 'redeploy', 'db-1', ...bob));
  expect((await skep('dashboard', '-c', 'lab', ...bob)).stdout).toMatch(/#code=\w+&cluster=lab\n/);
  expect((await skep('down', '--yes', ...bob)).stderr).toContain('needs the role admin');
  expectSuccess(await skep('exec', 'db-1', 'true hunter2'));
  expect((await skep('audit')).stdout).toMatch(/admin +lab +accepted +exec db-1: sh -c "true hunter2"/);
  const { stdout } = await skep('audit', ...bob);
  expect(stdout).toMatch(
    /bob +lab +accepted +stop node db-1\n.*bob +lab +refused: forbidden +delete cluster\n.*exec db-1\n/s,
  );

  const events = startCli(['events', '--follow', ...bob], state);
  await events.line();
  expectSuccess(await skep('tokens', 'revoke', 'bob'));
  expect((await events.finished).stderr).toContain('The token bob was revoked');

  // From another computer, a command passes through the control API.
  const { api } = JSON.parse((await skep('status', '--json')).stdout);
  const remote = ['exec', '--api', api, ...(await create('carol', 'admin')), 'db-1'];
  const terminal = startCli([...remote, 'echo $$; exec sleep 1d'], join(folder, 'elsewhere'));
  const pid = await terminal.line();
  expectSuccess(await skep('tokens', 'revoke', 'carol'));
  expect((await terminal.finished).stderr).toContain('The token carol was revoked');
  await expect
    .poll(async () => (await skep('exec', 'db-1', `kill -0 ${pid}`)).code, { timeout: 20_000 })
    .toBe(1);

  const adminFile = join(state, 'admin-token');
  expect((await skep('tokens', 'rotate', 'admin')).stdout).toBe(`${readFileSync(adminFile, 'utf8')}\n`);
  expectSuccess(await skep('tokens', 'revoke', 'admin', ...(await create('alice', 'admin'))));
  expect((await skep('status')).stderr).toContain(`put 32 new characters into ${adminFile}`);
  writeFileSync(adminFile, `${'x'.repeat(32)}\n`);
  await vi.waitFor(async () => expectSuccess(await skep('status')), 20_000);
});
