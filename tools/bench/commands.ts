/**
 * Times what an operator does, through the command, REST and Python, beside Docker Compose and an empty Node process. It needs
 * root, etcd, Python, Docker and Docker Compose. The first run builds the images, which does not count.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { etcdImage } from '../../test/aws/redis-image.ts';
import { baseImage, productImage } from '../../test/containers/image.ts';
import { root } from '../current-build.ts';
import { composeVersion, timeCompose } from './commands/compose.ts';
import { etcdGroup, idleGroup, Stopwatch, specOf, type Times } from './commands/setups.ts';
import { type Trial, timeCommand, timePython, timeRest } from './commands/skep.ts';
import { printRows, skepProgram, timed } from './measure.ts';

const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'etcd,docker,compose,idle,synth' },
    nodes: { type: 'string', default: '200' },
    rounds: { type: 'string', default: '9' },
    skep: { type: 'string', default: skepProgram },
    json: { type: 'boolean', default: false },
  },
});
const program = resolve(values.skep);
const rounds = Number(values.rounds);
const scratch = mkdtempSync(join(tmpdir(), 'skep-bench-commands-'));
process.on('exit', () => rmSync(scratch, { recursive: true }));

/** The times of each column of the table. */
const columns = new Map<string, Times>();

async function measure(column: string, time: () => Times | Promise<Times>): Promise<void> {
  console.error(column);
  columns.set(column, { ...columns.get(column), ...(await time()) });
}

const trialOf = (group: Trial['group']): Trial => ({ program, scratch, group, rounds });

async function measureInterfaces(name: string, group: Trial['group']): Promise<void> {
  await measure(`${name}: command`, () => timeCommand(trialOf(group)));
  await measure(`${name}: REST`, () => timeRest(trialOf(group)));
  await measure(`${name}: Python`, () => timePython(trialOf(group)));
}

async function timeStart(): Promise<Times> {
  const watch = new Stopwatch(rounds);
  await watch.repeat('node -e 0', () => timed(process.execPath, ['-e', '0']));
  await watch.repeat('--help', () => timed(process.execPath, [program, '--help']));
  return watch.times;
}

/** Needs no AWS account, and no image with this name. */
async function timeSynth(group: object): Promise<Times> {
  const folder = mkdtempSync(join(scratch, 'synth-'));
  const spec = join(folder, 'spec.json');
  writeFileSync(spec, JSON.stringify(specOf({ ...group, image: 'example.com/program:1' }, 1)));
  const cdk = join(root, 'node_modules/aws-cdk/bin/cdk');
  const args = [
    'synth',
    '--quiet',
    '--no-notices',
    '--no-lookups',
    '--output',
    join(folder, 'out'),
    '-c',
    `spec=${spec}`,
  ];
  const env = { ...process.env, AWS_EC2_METADATA_DISABLED: 'true', CDK_DISABLE_CLI_TELEMETRY: 'true' };
  const watch = new Stopwatch(rounds);
  await watch.once('cdk synth', () => timed(process.execPath, [cdk, ...args], env));
  return watch.times;
}

function imageOfEtcd(): string {
  baseImage();
  return etcdImage();
}

const idle = idleGroup(Number(values.nodes));
const parts: Readonly<Record<string, () => Promise<void>>> = {
  etcd: () => measureInterfaces('etcd', etcdGroup),
  docker() {
    const group = { ...etcdGroup, image: imageOfEtcd() };
    const options = ['--runner', 'docker', '--image', productImage()];
    return measure('etcd: command on Docker', () => timeCommand(trialOf(group), options));
  },
  compose: () =>
    measure(`etcd: Compose ${composeVersion()}`, () => timeCompose(imageOfEtcd(), scratch, rounds)),
  idle: () => measureInterfaces(`${idle.count} idle`, idle),
  async synth() {
    await measure('etcd: command', () => timeSynth(etcdGroup));
    await measure(`${idle.count} idle: command`, () => timeSynth(idle));
  },
};
const chosen = values.parts.split(',');
const unknown = chosen.find((name) => !Object.hasOwn(parts, name));
if (unknown !== undefined) {
  console.error(`There is no part ${unknown}. Choose from ${Object.keys(parts).join(', ')}.`);
  process.exit(2);
}

// The CDK finds cdk.json there.
process.chdir(root);
await measure('etcd: command', timeStart);
for (const name of chosen) await parts[name]!();

const cellOf = (ms: number | undefined) => (ms === undefined ? '' : Number(ms.toFixed(ms < 10 ? 1 : 0)));
const operations = [
  'node -e 0',
  '--help',
  'up',
  'change',
  'status',
  'nodes',
  'logs',
  'exec',
  'cp',
  'nodes stop',
  'down',
  'cdk synth',
];
const rows = operations.map((operation) => {
  const cells = [...columns].map(([column, times]) => [column, cellOf(times[operation])]);
  return { 'time (ms)': operation, ...Object.fromEntries(cells) };
});
printRows(rows, values.json);
