/** `skep container`, with a real engine. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { containerSecurityOptions } from '@skep/linux/computer';
import { shim } from 'skep/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { currentBuild, root } from '../../tools/current-build.ts';
import { BASE_IMAGE, productImage } from './image.ts';

const folder = mkdtempSync(join(tmpdir(), 'skep-container, with spaces-'));
const patiently = { timeout: 300_000 };
const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();
const containers = () =>
  docker('ps', '--all', '--filter', `volume=${folder}`, '--format={{.Names}} {{.Ports}}');

function start(args: string[], cwd = folder) {
  const env = { ...process.env, SKEP_STATE: join(folder, 'state'), SKEP_BASE_IMAGE: BASE_IMAGE };
  const child = spawn(process.execPath, [shim, 'container', ...args], { cwd, env });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const code = once(child, 'close').then(([code]) => code);
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await code;
  });
  return { child, code, output: () => output };
}

beforeAll(() => void productImage(), 900_000);
afterEach(() => expect(containers()).toBe(''));
afterAll(() => rmSync(folder, { recursive: true }));

describe('skep container', { timeout: 600_000 }, () => {
  it("finds the tutorial's bug, and shows the dashboard on the host's loopback", async () => {
    const { child, code, output } = start([]);
    child.stdin.write(`skep new program
      echo 'timeline: [{ at: 2s, fault: { kind: partition, nodes: store-2, for: 3s } }]' >>replicas.yaml
      skep run replicas.yaml --keep; skep dashboard; echo "ended with $?"\n`);
    await expect.poll(output, patiently).toContain('ended with');
    // An overloaded computer shows the same lost writes, but does not blame the program.
    expect(output()).toMatch(
      /weaker isolation.*(✗ durable|durable.*final reads that lack it.*was overloaded)/s,
    );
    expect(existsSync(/report +(.*)/.exec(output())![1]!)).toBe(true);
    const [, url, token] = /(http:\S+)\/#token=(\w+)/.exec(output())!;
    const response = await fetch(`${url}/v1/clusters`, { headers: { authorization: `Bearer ${token}` } });
    expect(await response.json()).toMatchObject([{ nodes: { length: 3 } }]);
    expect(new Set(containers().match(/\S+(?=:[\d-]+->)/g))).toEqual(new Set(['127.0.0.1']));
    child.stdin.end('exit 5\n');
    expect(await code).toBe(5);
  });

  it('cleans up after Ctrl-C', async () => {
    const { child, code, output } = start(['demo', '--peers', '2']);
    await expect.poll(output, patiently).toContain('Dashboard');
    child.kill('SIGINT');
    expect(await code).toBe(130);
  });

  it("adds a package, and neither uses nor changes the host's node_modules", async () => {
    const { child, code, output } = start(['--install', 'jq'], root);
    child.stdin.end(
      'set -e; jq -n 1; [ -z "$(ls -A node_modules)" ]; touch node_modules/new; npx --offline skep --version',
    );
    expect(await code, output()).toBe(0);
    expect(existsSync(join(root, 'node_modules/new'))).toBe(false);
  });

  it('is what the doctor advises in a default container, with the options of .devcontainer', async () => {
    const mount = `--volume=${await currentBuild()}:/command:ro`;
    const said = docker(
      'run',
      '--rm',
      '--env=HOME=/tmp',
      mount,
      productImage(),
      'node',
      '/command/skep.mjs',
      'doctor',
      'process',
    );
    expect(said.match(/(?<=--security-opt )[\w=]+/g)).toEqual(containerSecurityOptions);
    expect(said).not.toMatch(/sysctl|modprobe/);
    const { securityOpt } = JSON.parse(readFileSync(join(root, '.devcontainer/devcontainer.json'), 'utf8'));
    expect(securityOpt).toEqual(containerSecurityOptions);
  });
});
