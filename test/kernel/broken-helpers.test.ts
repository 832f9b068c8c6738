/** A run must say at once why its network cannot start. Each test replaces one tool, in its own mount namespace. */
import { cpSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCli } from 'skep/testing';
import { describe, expect, it, onTestFinished } from 'vitest';

const clusters = {
  programs: { cluster: { groups: { app: { count: 2, command: 'sleep 600' } } } },
  'BitTorrent nodes': {
    cluster: { bootstrap: 1, peers: 2, shaping: 'kernel' },
    content: [{ name: 'file', bytes: '1 KiB' }],
    expect: { downloads: { within: '1m' } },
  },
};

/** The replacement fails if its arguments contain `trigger`. Otherwise it runs the real tool. */
async function runWithBroken(tool: string, trigger: string, fields: object) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-broken-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const at = (name: string) => join(folder, name);
  cpSync(realpathSync(tool), at('real'));
  const script = `#!/bin/sh
    case "$*" in *${trigger}*) echo 'libexample.so is missing' >&2; exit 1 ;; esac
    exec ${at('real')} "$@"`;
  writeFileSync(at('broken'), script, { mode: 0o755 });
  const scenario = { name: 'broken', network: { latency: '5ms' }, for: '1s', ...fields };
  writeFileSync(at('broken.yaml'), JSON.stringify(scenario));
  const replace = `mount --bind ${at('broken')} ${tool} && exec "$@"`;
  const prefix = ['unshare', '--map-root-user', '--mount', 'sh', '-c', replace, 'sh'];
  const args = ['run', at('broken.yaml'), '--runner', 'process', '--out', at('out')];
  const { code, stdout, stderr } = await startCli(args, at('state'), {}, prefix).finished;
  return { code, output: stdout + stderr };
}

describe.each(Object.entries(clusters))('with %s', (_, fields) => {
  it.each([
    ['the network helper', '/usr/bin/python3', 'skep-network-helper'],
    ['a tool of the network helper', '/usr/sbin/nft', '-f'],
  ])('says why %s cannot start', async (_, tool, trigger) => {
    const { code, output } = await runWithBroken(tool, trigger, fields);
    expect(output).toContain('libexample.so is missing');
    expect(output).toContain('skep doctor');
    expect(code, output).toBe(9);
  });
});

it('says why the helper for assertions cannot start', async () => {
  const { code, output } = await runWithBroken('/usr/bin/python3', 'skep-assertion-files', clusters.programs);
  expect(output).toContain('libexample.so is missing');
  expect(code, output).toBe(9);
});
