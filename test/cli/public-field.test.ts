/** A spec for an open cluster can be tried on processes first. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { OPENS_NOTHING } from '@skep/contract';
import { runCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';

it('a run says that it opens nothing, and gives programs their own addresses as public ones', {
  timeout: 120_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-public-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const command =
    '[ "$SKEP_PUBLIC_ADDRESS $SKEP_PUBLIC_PEERS_BOOT" = "$SKEP_ADDRESS $SKEP_PEERS" ] && echo same; exec sleep 1d';
  const boot = { count: 2, command, public: { ports: [4001], from: ['anywhere'], elasticIps: 2 } };
  const file = join(folder, 'open.yaml');
  writeFileSync(file, JSON.stringify({ name: 'open', cluster: { groups: { boot } }, for: '1s' }));
  const { code, stdout, stderr } = await runCli(['run', file, '--out', folder], folder);
  expect(code, stdout + stderr).toBe(0);
  expect(stdout.replace(/\s+/g, ' ')).toContain(OPENS_NOTHING);
  expect(readFileSync(join(folder, 'open-1-process/logs/boot-2.log'), 'utf8')).toContain('same');
});
