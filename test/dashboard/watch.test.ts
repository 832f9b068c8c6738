/** The link that `skep run` prints in a terminal. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { shim } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { linkIn, startBrowser, Tab } from './browser.ts';

it('shows a run to a viewer, and points to the terminal after its end', { timeout: 240_000 }, async () => {
  const { root, at, file } = studyBench();
  writeFileSync(
    file,
    '{ name: apps, for: 3m, cluster: { groups: { app: { count: 2, command: sleep 300 } } } }',
  );
  const command = `exec '${process.execPath}' '${shim}' run study.yaml --runner process`;
  const env = { ...process.env, SKEP_STATE: at('state') };
  const terminal = spawn('script', ['-qec', command, '/dev/null'], { cwd: root, env });
  const closed = once(terminal, 'close');
  onTestFinished(() => void terminal.kill());
  let said = '';
  terminal.stdout.on('data', (text) => (said += text));
  const browser = await startBrowser();
  onTestFinished(() => browser.close());
  await expect.poll(() => said, { timeout: 60_000 }).toMatch(/Watch the run: \S+\s/);

  const tab = await Tab.open(browser, linkIn(said));
  await tab.sees('h1', 'All 2 programs run.');
  await tab.sees('body', 'Viewer');
  const ctrlC = '\x03';
  terminal.stdin.write(ctrlC);
  await closed;
  await tab.sees('.lost', 'The run may have ended.');
  expect(await tab.texts('.lost')).toHaveLength(1);
});
