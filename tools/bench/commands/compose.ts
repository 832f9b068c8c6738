/** Operates the same three members of etcd with Docker Compose. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freeSubnet } from '../../../test/containers/image.ts';
import {
  COPIED_FILE,
  ETCD_COMMAND,
  etcdGroup,
  GROUP,
  NODE,
  Stopwatch,
  type Times,
  waitUntil,
} from './setups.ts';

const run = (line: readonly string[]) =>
  execFileSync(line[0]!, line.slice(1), { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

/** Prefers Docker's plugin to the older program. */
const composeProgram = (): string[] =>
  spawnSync('docker', ['compose', 'version']).status === 0 ? ['docker', 'compose'] : ['docker-compose'];

export const composeVersion = (): string => run([...composeProgram(), 'version', '--short']).trim();

export async function timeCompose(image: string, scratch: string, rounds: number): Promise<Times> {
  const folder = mkdtempSync(join(scratch, 'compose-'));
  const file = join(folder, 'compose.json');
  const { subnet } = freeSubnet();
  const addresses = Array.from({ length: etcdGroup.count }, (_, at) =>
    subnet.replace(/0\/\d+$/, String(at + 2)),
  );
  const write = (version: number) => {
    const services = addresses.map((address, at) => [
      `${GROUP}-${at + 1}`,
      {
        image,
        // Compose would replace the variables itself.
        command: ['sh', '-c', ETCD_COMMAND.replaceAll('$', () => '$$')],
        environment: {
          SKEP_ADDRESS: address,
          SKEP_PEERS: addresses.join(' '),
          SKEP_DATA: '/data',
          VERSION: String(version),
        },
        volumes: ['/data'],
        networks: { default: { ipv4_address: address } },
      },
    ]);
    const networks = { default: { ipam: { config: [{ subnet }] } } };
    writeFileSync(file, JSON.stringify({ services: Object.fromEntries(services), networks }));
  };
  const program = composeProgram();
  const compose = (...args: string[]) => run([...program, '--file', file, ...args]);
  const isHealthy = (address: string) =>
    fetch(`http://${address}:2379/health`).then(
      ({ ok }) => ok,
      () => false,
    );
  const up = async () => {
    compose('up', '--detach');
    for (const address of addresses) await waitUntil(() => isHealthy(address));
  };
  const watch = new Stopwatch(rounds);
  write(1);
  try {
    await watch.once('up', up);
    await watch.repeat('status', () => compose('ps'));
    await watch.repeat('logs', () => compose('logs', NODE));
    await watch.repeat('exec', () => compose('exec', '-T', NODE, 'true'));
    // The older Compose has no `cp`.
    const container = compose('ps', '--quiet', NODE).trim();
    await watch.repeat('cp', () =>
      run(['docker', 'cp', `${container}:${COPIED_FILE}`, join(folder, 'copy')]),
    );
    write(2);
    await watch.once('change', up);
    await watch.once('nodes stop', () => compose('stop', NODE));
  } finally {
    await watch.once('down', () => compose('down', '--volumes'));
  }
  return watch.times;
}
