/** `skep up` on a cluster of processes that already runs. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { expectToFollowItsSpec } from './changed-spec.ts';

vi.setConfig({ testTimeout: 300_000 });

function newState() {
  const folder = mkdtempSync(join(tmpdir(), 'skep-up-'));
  const skep = (...args: string[]) => runCli(args, join(folder, 'state'));
  onTestFinished(async () => {
    await skep('down');
    rmSync(folder, { recursive: true });
  });
  async function json(...args: string[]) {
    const { code, stdout, stderr } = await skep(...args, '--json');
    expect(code, stderr + stdout).toBe(0);
    return JSON.parse(stdout);
  }
  function fileWith(groups: object): string {
    writeFileSync(join(folder, 'lab.yaml'), JSON.stringify({ groups }));
    return join(folder, 'lab.yaml');
  }
  return { skep, json, fileWith };
}

it('a cluster follows its spec', () => {
  const { skep } = newState();
  return expectToFollowItsSpec({ deploy: (...args) => skep('up', ...args), skep, code: 'files' });
});

it('an option changes only its own field, and a dry run nothing', async () => {
  const { json } = newState();
  const options = ['--name', 'lab', '--bootstrap', '1', '--peers', '1', '--upload-limit', '1M'];
  expect((await json('up', ...options, '--dry-run')).plan.add).toEqual(['bootstrap-1', 'peer-1']);
  const { spec } = (await json('up', ...options)).cluster;
  const { plan } = await json('up', '--peers', '2', '--dry-run');
  expect(plan).toMatchObject({ changed: ['peers'], add: ['peer-2'], replace: [] });
  expect(await json('up', '--peers', '2')).toMatchObject({ plan, cluster: { spec: { ...spec, peers: 2 } } });
});

it('another user gets the data of the program', async () => {
  const { skep, json, fileWith } = newState();
  const command = 'umask 077; id -un >>$SKEP_DATA/users && exec sleep 600';
  for (const user of [undefined, 'nobody', undefined]) await json('up', fileWith({ app: { command, user } }));
  expect((await skep('exec', 'app-1', '--', 'sh', '-c', 'cat $SKEP_DATA/users')).stdout).toBe(
    'root\nnobody\nroot\n',
  );
});
