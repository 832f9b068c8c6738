/**
 * The second part of the acceptance run: the previous release deploys the README's etcd. This version takes over, grows
 * etcd and gives it a role. It grows from one member to three, so that the instances fit the quota of a new account.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@skep/contract/unknown-values';
import { shellCommand } from '@skep/experiments';
import { version } from '@skep/host/version';
import { build } from 'esbuild';
import { parse } from 'yaml';
import { checkoutOf, PREVIOUS } from '../../test/compatibility/releases.ts';
import { root } from '../current-build.ts';
import { flags, instanceType } from './options.ts';
import { CLUSTER, type Connection, type Part, TrialStack, TTL_HOURS } from './stack.ts';
import { step } from './steps.ts';

const DOCKERFILE = `FROM ${flags['base-image']}
RUN command -v etcd || (apt-get update && apt-get install -y --no-install-recommends etcd-server etcd-client)
COPY read-parameter.cjs /
`;

const stack = new TrialStack(`${flags.stack}-store`);
const example = parse(readFileSync(join(root, 'examples/members/store.yaml'), 'utf8')).groups.db;
const threeMembers = { ...example, count: 3, disk: '1GiB' };
const oneMember = { ...threeMembers, count: 1 };

function writeSpec(db: object): void {
  const placement = { instanceTypes: [instanceType] };
  writeFileSync(stack.spec, JSON.stringify({ name: CLUSTER, groups: { db }, placement }));
}

let connection: Connection;

/** The control API refuses a command while the node's report is overdue, as on a busy instance. */
async function exec(slot: string, command: string): Promise<string> {
  await connection.until(`a report of ${slot}`, ({ nodes }) =>
    nodes.some((node) => node.slot === slot && node.health === 'healthy'),
  );
  return (await stack.skep(['exec', slot, command])).trim();
}

async function requireKey(slot: string): Promise<void> {
  const value = await exec(slot, 'etcdctl get colour --print-value-only');
  if (value !== 'blue') throw new Error(`${slot} has lost the key that the previous release has stored.`);
}

/** A restart of etcd changes this time. */
const startOfEtcd = () =>
  exec(
    'db-1',
    `node -e 'fetch("http://localhost:2379/metrics").then((r) => r.text()).then(console.log)' | grep ^process_start_time`,
  );

async function deployPreviousRelease(): Promise<void> {
  writeSpec(oneMember);
  await stack.deploy(join(checkoutOf(PREVIOUS), 'cli/bin/skep.js'));
  connection = await stack.connect();
  await exec('db-1', 'etcdctl put colour blue');
}

async function upgrade(): Promise<void> {
  const before = await startOfEtcd();
  await stack.deploy();
  // The control API has a new instance.
  connection = await stack.connect();
  const status = JSON.parse(await stack.skep(['status', '--json'], { quiet: true }));
  if (status.version !== version)
    throw new Error(`The control API runs ${status.version} instead of ${version}.`);
  if ((await startOfEtcd()) !== before) throw new Error('The upgrade has restarted etcd.');
  await requireKey('db-1');
}

async function grow(): Promise<void> {
  writeSpec(threeMembers);
  await stack.deploy();
  const { members } = JSON.parse(await exec('db-1', 'etcdctl member list --write-out json'));
  const voters = members.filter(({ isLearner }: { isLearner?: boolean }) => !isLearner);
  if (voters.length !== 3) throw new Error(`etcd has ${voters.length} members with a vote instead of 3.`);
  for (const slot of ['db-1', 'db-2', 'db-3']) await requireKey(slot);
}

async function useRole(): Promise<void> {
  const app = shellCommand([process.execPath, join(import.meta.dirname, 'store-app.ts')]);
  await stack.deployWithCdk(new Date(Date.now() + TTL_HOURS * 3_600_000), '--app', app);
  const read = (name: string) => exec('db-2', `node /read-parameter.cjs /${stack.name}/${name}`);
  if ((await read('granted')) !== 'granted') throw new Error('The program cannot read its parameter.');
  if (!(await read('other')).startsWith('AccessDenied'))
    throw new Error('AWS has not refused a parameter that the role may not read.');
  await requireKey('db-2');
}

export const store: Part = {
  stack,
  async prepare() {
    try {
      execFileSync('docker', ['version'], { stdio: 'pipe' });
      checkoutOf(PREVIOUS);
    } catch (cause) {
      const advice =
        'The part "store" needs Docker, and a clone with its history. To skip it, add --only ring.';
      throw new Error(`${advice} ${messageOf(cause)}`, { cause });
    }
    const folder = join(stack.folder, example.build);
    const entryPoints = [join(import.meta.dirname, 'read-parameter.ts')];
    await build({ entryPoints, bundle: true, platform: 'node', outfile: join(folder, 'read-parameter.cjs') });
    writeFileSync(join(folder, 'Dockerfile'), DOCKERFILE);
    writeSpec(threeMembers);
  },
  async run() {
    if (!(await step('Deploy etcd with the previous release, and store a key', deployPreviousRelease)))
      return false;
    // Each step builds on the one before it.
    if (!(await step('Upgrade Skep while etcd keeps its process', upgrade))) return true;
    if (!(await step('Grow etcd to three members', grow))) return true;
    await step('Give etcd a role, and read a parameter with it', useRole);
    return true;
  },
};
