/** Tests `npm run aws:local` by typing into its shell. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Docker from 'dockerode';
import { expect, it, onTestFinished } from 'vitest';
import { productImage } from '../../test/containers/image.ts';
import { until } from '../../test/setup/waiting.ts';
import { processesWith } from './processes.ts';

const root = join(import.meta.dirname, '../..');
const WAIT_MS = 600_000;
/** Part of each setting that stands for the user's real account. */
const REAL = 'real-account';

it('ignores credentials, refuses other computers, and cleans up during a launch', {
  timeout: 900_000,
}, async () => {
  const image = productImage();
  const { type, exited, processes, temporary, waitFor, input } = startShell();

  expect(await type('aws sts get-caller-identity')).toContain('000000000000');
  expect(await type(`aws sts get-caller-identity --profile ${REAL}`)).toContain('could not be found');
  expect(await type('bash -c env; cat ~/.aws/credentials')).not.toContain(REAL);
  const emulator = processes().find((pid) => readFileSync(`/proc/${pid}/cmdline`).includes('ministack'));
  expect(readFileSync(`/proc/${emulator}/environ`).includes(REAL)).toBe(false);

  const docker = new Docker();
  const gateway = new URL(await type('echo $AWS_ENDPOINT_URL_S3')).hostname;
  const networks = await docker.listNetworks();
  const vpc = networks.find(({ IPAM }) => IPAM?.Config?.[0]?.Gateway === gateway)!.Name;
  const hosts = listeningAddresses(processes()).map(({ hostname }) => hostname);
  expect(new Set(hosts)).toEqual(new Set(['127.0.0.1', gateway]));

  // A container in another network reaches the gateway's address through another interface, like another computer.
  const servers = listeningAddresses(processes()).filter(
    ({ protocol, hostname }) => protocol === 'tcp:' && hostname === gateway,
  );
  const outside = await docker.createNetwork({ Name: `${vpc}-outside` });
  onTestFinished(() => outside.remove());
  expect(countAnswers(image, vpc, servers)).toBe(servers.length);
  expect(countAnswers(image, outside.id, servers)).toBe(0);

  const filters = { label: [vpc] };
  const containers = () => docker.listContainers({ all: true, filters });
  await type('echo "{ bootstrap: 3, peers: 1 }" > ~/cluster.yaml');
  await type('npx skep aws deploy ~/cluster.yaml --yes &');
  await waitFor('the control API and the first node', async () => (await containers()).length >= 2);
  input.write('exit 7\n');
  expect(await exited).toEqual([7, null]);
  expect(await containers()).toEqual([]);
  expect(await docker.listNetworks({ filters })).toEqual([]);
  await expect.poll(processes).toEqual([]);
  expect(readdirSync(temporary)).toEqual([]);
});

/** Starts the script as a user who has credentials in variables, in a profile and in a start-up file. */
function startShell() {
  const home = mkdtempSync(join(tmpdir(), 'skep-home-'));
  const temporary = join(home, 'tmp');
  mkdirSync(temporary);
  mkdirSync(join(home, '.aws'));
  writeFileSync(join(home, '.aws/credentials'), `[${REAL}]\naws_access_key_id=a\naws_secret_access_key=b\n`);
  writeFileSync(join(home, '.bashrc'), `export AWS_PROFILE=${REAL}\n`);
  const child = spawn(process.execPath, ['tools/aws-local/main.ts'], {
    cwd: root,
    env: {
      ...process.env,
      HOME: home,
      TMPDIR: temporary,
      STARTED_BY_TEST: home,
      BASH_ENV: join(home, '.bashrc'),
      AWS_PROFILE: REAL,
      AWS_SESSION_TOKEN: REAL,
      AWS_ENDPOINT_URL_STS: `https://${REAL}.invalid`,
      SKEP_STATE: join(home, REAL),
    },
  });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await exited;
    rmSync(home, { recursive: true });
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', (text) => {
      output[name] += text;
    });
  }
  const state = () => output.stderr + output.stdout;

  function waitFor(awaited: string, isMet: () => boolean | Promise<boolean>) {
    const check = () => {
      if (child.exitCode !== null) throw new Error(`The script exited early: ${state()}`);
      return isMet();
    };
    return until(awaited, check, { timeoutMs: WAIT_MS, everyMs: 100, state });
  }

  /** Runs a command in the shell, and returns its output. */
  async function type(command: string): Promise<string> {
    output.stdout = '';
    child.stdin.write(`{ ${command}\n} 2>&1; echo end-of-output\n`);
    await waitFor(command, () => output.stdout.includes('end-of-output'));
    return output.stdout.replace('end-of-output', '').trim();
  }

  const processes = () => processesWith('STARTED_BY_TEST', home);
  return { type, exited, processes, temporary, waitFor, input: child.stdin };
}

/** Returns addresses such as `tcp://127.0.0.1:4566`. */
function listeningAddresses(pids: readonly number[]): URL[] {
  const table = execFileSync('ss', ['--listening', '--tcp', '--udp', '--numeric', '--processes'], {
    encoding: 'utf8',
  });
  return table
    .split('\n')
    .filter((line) => pids.some((pid) => line.includes(`pid=${pid},`)))
    .map((line) => line.split(/\s+/))
    .map((columns) => new URL(`${columns[0]}://${columns[4]}`));
}

/** Counts the servers that answer an HTTP request from a container in `network`. */
function countAnswers(image: string, network: string, servers: readonly URL[]): number {
  const script = `
    const ask = (host) => fetch('http://' + host, { signal: AbortSignal.timeout(20_000) });
    const results = await Promise.allSettled(process.argv.slice(1).map(ask));
    console.log(results.filter(({ status }) => status === 'fulfilled').length);
    process.exit();`;
  const hosts = servers.map(({ host }) => host);
  const args = ['run', '--rm', '--network', network, image, 'node', '--eval', script, ...hosts];
  return Number(execFileSync('docker', args, { encoding: 'utf8' }));
}
