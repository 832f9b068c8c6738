import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, test } from 'vitest';

const out = mkdtempSync(join(tmpdir(), 'skep-answers-'));
afterAll(() => rmSync(out, { recursive: true, force: true }));

async function skep(...args: string[]) {
  const { code, stdout } = await runCli([...args, '--json'], join(out, 'state'));
  return { code, ...JSON.parse(stdout) };
}

function scenario(name: string, up: string): string {
  const path = join(out, `${name}.yaml`);
  const fields = {
    cluster: { bootstrap: 1, peers: 2 },
    network: { links: { byRole: { peer: { up } } } },
    content: [{ name: 'file', bytes: '1 MiB' }],
    expect: { downloads: { within: '2m' } },
  };
  writeFileSync(path, JSON.stringify({ name, ...fields }));
  return path;
}

test('compare finds slower links, and report rebuilds the same report', async () => {
  const fast = await skep('run', scenario('fast', '8 Mbit/s'), '--repeats', '6', '--out', out);
  const slow = await skep('run', scenario('slow', '500 kbit/s'), '--repeats', '6', '--out', out);
  expect((await skep('study', 'compare', fast.folder, slow.folder)).code).toBe(1);
  expect((await skep('study', 'compare', slow.folder, fast.folder, '--metric', 'downloadLast')).code).toBe(0);

  const again = await skep(
    'study',
    'report',
    fast.folder,
    '--out',
    join(out, 'again.html'),
    '--figures',
    out,
  );
  expect(readFileSync(again.report, 'utf8')).toBe(readFileSync(fast.report, 'utf8'));
  expect(readFileSync(join(out, 'completion.svg'), 'utf8')).toMatch(/^<svg xmlns/);
}, 180_000);

test('fidelity puts the simulator and processes side by side', async () => {
  const result = await skep(
    'study',
    'fidelity',
    scenario('both', '8 Mbit/s'),
    '--repeats',
    '1',
    '--out',
    out,
  );
  expect(result.code).toBe(0);
  expect(result.summary.sentence).toMatch(/s \(sim\), .*s \(process\)/);
  expect(readFileSync(result.report, 'utf8')).toContain('How well do sim and process agree on both?');
  const comparison = await skep('study', 'compare', ...result.studies);
  expect(comparison.code).toBe(9);
  expect(comparison.sentence).toContain('A ran on sim, and B on process.');
}, 180_000);
