/** One real demo and one real download, so that `npm test` shows that the parts work together. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, startCli } from 'skep/testing';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { expectNothingLeft } from '../cli/leftovers.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-smoke-'));
const content = join(directory, 'content.bin');
writeFileSync(content, randomBytes(3_000_000));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

function start(args: readonly string[], env?: Record<string, string>): Running {
  const running = startCli(args, join(directory, 'state'), env);
  onTestFinished(async () => {
    running.child.kill('SIGINT');
    await running.finished;
  });
  return running;
}

it('the demo heals, verifies every download, and cleans up', {
  tags: ['needs-loopback-range', 'needs-linux'],
  timeout: 120_000,
}, async () => {
  const scratch = join(directory, 'scratch');
  mkdirSync(scratch);
  const args = ['demo', '--peers', '3', '--content', content, '--exit', '--json'];
  const { code, stdout, stderr } = await start(args, { TMPDIR: scratch }).finished;
  expect({ code, stderr }).toMatchObject({ code: 0 });
  const lines = stdout.trim().split('\n');
  expect(lines).toHaveLength(1);
  const result = JSON.parse(lines[0] ?? '');
  expect(result).toMatchObject({ nodes: 9, bytes: 3_000_000, ok: true });
  expect(result).toMatchObject({ search: { killed: 'index-1@1', answeredBy: 'index-1@2' } });
  expect(result.downloads.map((each: { node: string }) => each.node)).toEqual(['peer-2', 'peer-3', 'peer-4']);
  for (const download of result.downloads) {
    expect(download).toEqual({ node: download.node, seconds: expect.any(Number), sha256Ok: true });
  }
  const { detectedMs, electedMs, redeployedMs, firstLookupMs } = result.healing;
  for (const ms of [detectedMs, electedMs, redeployedMs, firstLookupMs]) expect(ms).toBeGreaterThanOrEqual(0);
  expect(firstLookupMs).toBeGreaterThanOrEqual(redeployedMs);
  await expectNothingLeft(scratch, 1_000);
});

it('skep get downloads the bytes that skep seed shares', async () => {
  const local = ['--host', '127.0.0.1', '--no-dht', '--no-lsd', '--json'];
  const { magnet } = JSON.parse(await start(['seed', content, ...local]).line());
  const { code, stdout, stderr } = await start(['get', magnet, '-o', join(directory, 'copy'), ...local])
    .finished;
  expect({ code, stderr }).toMatchObject({ code: 0 });
  expect(JSON.parse(stdout)).toMatchObject({ verified: true, bytes: 3_000_000 });
  expect(readFileSync(join(directory, 'copy/content.bin')).equals(readFileSync(content))).toBe(true);
});
