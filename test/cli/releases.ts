/**
 * The rehearsal of a release: one test for all real runners. The store keeps a list of its starts and stops on its
 * disk, so the checks do not rely on Skep's own account.
 */
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunRecord } from '@skep/contract';
import { expect, onTestFinished } from 'vitest';
import { BASE_IMAGE } from '../containers/image.ts';
import type { RunSkep } from './portable-examples.ts';

/** Each value is on only one node, so no replica can hide a lost disk. An empty line asks for all values. */
const store = (version: string) => String.raw`
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
const [values, history] = ['values', 'history'].map((name) => process.env.SKEP_DATA + '/' + name);
appendFileSync(values, '');
appendFileSync(history, ' ${version}');
process.on('SIGTERM', () => {
  appendFileSync(history, ' stop');
  process.exit();
});
createServer((socket) => {
  socket.on('error', () => {});
  socket.once('data', (line) => {
    appendFileSync(values, line);
    socket.end(line.length > 1 ? 'stored' : readFileSync(values, 'utf8').replace(/^\n/gm, ''));
  });
}).listen(7000, () => console.log('history:' + readFileSync(history, 'utf8')));`;

const client = 'exec 3<>/dev/tcp/$1/7000 && echo $2 >&3 && cat <&3';

const workload = {
  nodes: 'db',
  add: 'bash client.sh $SKEP_ADDRESS $SKEP_VALUE | grep -q stored',
  read: 'for peer in $SKEP_PEERS; do bash client.sh $peer || exit; done',
};

/** The field of the group that brings the code to the nodes. */
type CodeField = 'files' | 'build';

const codeFields = {
  files: { files: ['store.mjs', 'client.sh'], command: ['node', 'store.mjs'] },
  build: { build: '.' },
};

/** Writes two versions of a store into two folders, and returns the arguments of `skep` that rehearse the update. */
export function writeRelease(field: CodeField, { group = {}, scenario = {} } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-release-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const db = { count: 2, ready: { log: 'history' }, minReady: '1s', disk: '1GiB', ...codeFields[field] };
  for (const version of ['old', 'new']) {
    const write = (name: string, text: string) => writeFileSync(join(folder, version, name), text);
    mkdirSync(join(folder, version));
    write('store.mjs', store(version));
    write('client.sh', client);
    write('Dockerfile', `FROM ${BASE_IMAGE}\nWORKDIR /app\nCOPY . .\nCMD ["node", "store.mjs"]`);
    write('cluster.yaml', JSON.stringify({ name: 'store', groups: { db: { ...db, ...group } } }));
  }
  const versions = { cluster: 'old/cluster.yaml', update: 'new/cluster.yaml' };
  const [file, out] = [join(folder, 'release.yaml'), join(folder, 'out')];
  writeFileSync(
    file,
    JSON.stringify({ name: 'release', ...versions, workload, recovery: '3s', ...scenario }),
  );
  return { args: ['run', file, '--out', out], out };
}

export interface ReleaseRunner {
  readonly run: RunSkep;
  /** Asks the runner itself for the disks of this test's runs. */
  listDisks(): readonly unknown[] | Promise<readonly unknown[]>;
}

export async function rehearseRelease(field: CodeField, { run, listDisks }: ReleaseRunner): Promise<void> {
  const { args, out } = writeRelease(field);
  const running = run([...args, '--json']);
  // Without this, a listing that never finds a disk would pass the last check.
  const hasTwoDisks = expect.poll(listDisks, { timeout: 600_000, interval: 2_000 }).toHaveLength(2);
  await Promise.race([hasTwoDisks, running]);
  const { code, stdout, stderr } = await running;
  expect(code, stdout + stderr).toBe(0);
  await hasTwoDisks;

  const { stages, versionChanges, metrics }: RunRecord = JSON.parse(stdout);
  expect(stages!.map(({ to, slots, outcome }) => `${slots.toSorted()} to ${to}: ${outcome}`)).toEqual([
    'db-2 to new: passed',
    'db-2 to old: passed',
    'db-1,db-2 to new: passed',
    'db-1,db-2 to old: passed',
  ]);
  expect(metrics.acknowledged).toBeGreaterThan(0);
  const changes = { 'db-1': ['new', 'old'], 'db-2': ['new', 'old', 'new', 'old'] };
  for (const [slot, versions] of Object.entries(changes)) {
    expect(versionChanges!.filter((change) => change.slot === slot).map(({ to }) => to)).toEqual(versions);
    const log = readFileSync(globSync(`${out}/**/logs/${slot}.log`)[0]!, 'utf8');
    expect(log).toContain(`history: ${['old', ...versions].join(' stop ')}`);
  }
  expect(await listDisks()).toEqual([]);
}
