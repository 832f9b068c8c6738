/** An update to a broken etcd names the reason of that version, and nothing that the healthy one has printed. Needs etcd. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { openProject } from './kept-data.ts';

const ETCD = 'etcd --data-dir $SKEP_DATA/etcd';

it('quotes only the start that has failed', { timeout: 240_000 }, async () => {
  const state = mkdtempSync(join(tmpdir(), 'skep-broken-'));
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  });
  const { apply } = openProject({ skep, deploy: (...args) => skep('up', ...args) });
  const up = (command: string) =>
    apply({ db: { command, minReady: '1s', ready: { command: 'etcdctl endpoint health', within: '10s' } } });
  expect(await up(`echo an error of the old version; exec ${ETCD}`)).toMatch(/exit 0$/);

  const neverReady = await up(
    `exec ${ETCD} --listen-client-urls http://127.0.0.1:1 --advertise-client-urls http://127.0.0.1:1`,
  );
  expect(neverReady).toMatch(/did not become ready within 10s.*its ready command.*exit 1$/s);
  expect(neverReady).not.toMatch(/has the line|old version/);

  const silent = await up(`exec ${ETCD} --no-such-flag >/dev/null 2>&1`);
  expect(silent).toMatch(/keeps failing\. .*exit code 2.* It printed nothing.*exit 1$/s);
  expect(silent).not.toContain('ends with');

  const panicking = await up(`echo damage >$SKEP_DATA/etcd/member/snap/db; exec ${ETCD}`);
  expect(panicking).toMatch(/keeps failing\. .*Its log has the line “panic: .*exit 1$/s);
});
