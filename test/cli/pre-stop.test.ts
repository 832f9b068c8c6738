/** The `preStop` command of a group, on processes. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { openProject } from './kept-data.ts';

it('runs the command of the running version before the signal, and goes on if it fails or hangs', {
  timeout: 200_000,
}, async () => {
  const state = mkdtempSync(join(tmpdir(), 'skep-pre-stop-'));
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  });
  const { apply, run } = openProject({ skep, deploy: (...args) => skep('up', ...args) });
  const command = 'trap "echo signal >>$SKEP_DATA/order; exit" TERM; echo ready; sleep 1d & wait';
  const base = { command, ready: { log: 'ready' }, minReady: '1s', stopGracePeriod: '3s' };
  const groups = (release: string) => ({
    drains: {
      ...base,
      env: { RELEASE: release },
      preStop: `sleep 0.3; echo ${release} $RELEASE >>$SKEP_DATA/order`,
    },
    fails: { ...base, env: { RELEASE: release }, preStop: 'echo no socket; exit 3' },
    hangs: { ...base, env: { RELEASE: release }, preStop: ['sleep', '1d'] },
  });
  const orderOf = (slot: string) => run('exec', slot, 'cat $SKEP_DATA/order');
  expect(await apply(groups('one'))).toMatch(/exit 0$/);
  const warning = /fails-1\S* has stopped without a successful preStop command\..*exit code 3.*exit 0$/s;
  expect(await apply(groups('two'))).toMatch(warning);
  expect(await orderOf('fails-1')).toBe('signal\nexit 0');
  expect(await orderOf('hangs-1')).toBe('signal\nexit 0');
  const events = await run('events');
  expect(events).toMatch(/pre-stop-failed.*exit code 3\. no socket/);
  expect(events).toMatch(/pre-stop-failed.*did not end within 2\.4 s/);

  expect(await run('nodes', 'stop', 'fails-1')).toMatch(warning);

  // `skep down` is a planned stop too.
  expect(await run('down')).toMatch(/exit 0$/);
  expect(await apply(groups('three'))).toMatch(/exit 0$/);
  expect(await orderOf('drains-1')).toBe('one one\nsignal\ntwo two\nsignal\nexit 0');
});
