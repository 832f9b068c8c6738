/**
 * The real previous release runs the README's etcd under a writer. This version takes over, heals a machine, hands the cluster back,
 * and takes over again. The tests of all runners share this.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterView, NodeView } from '@skep/contract';
import { version } from '@skep/host/version';
import type { Finished } from 'skep/testing';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { root } from '../../tools/current-build.ts';
import { type DiskRunner, openProject, patiently } from '../cli/kept-data.ts';
import { PREVIOUS_VERSION } from './releases.ts';

type Skep = (...args: string[]) => Promise<Finished>;

export interface OldRunner extends DiskRunner {
  /** Deploys the spec with the old release. */
  deployOld(spec: string): Promise<Finished>;
  /** If set, the group names this image by its tag. `move` gives the tag to an image in which etcd cannot run. */
  readonly tag?: { readonly name: string; move(): void; moveBack(): void };
  /** Runs another command of the old release that reaches the cluster. */
  readonly skepOld: Skep;
}

export interface JourneyRunner extends OldRunner {
  /** Brings the control API to this version. On AWS, that is a deployment of the unchanged spec. */
  upgrade(spec: string): Promise<Finished>;
  goBack(spec: string): Promise<Finished>;
  /** Ends the node's machine without warning, and without Skep. */
  killMachine(node: NodeView): unknown;
}

const members = ['db-1', 'db-2', 'db-3'];
const example = parse(readFileSync(join(root, 'examples/members/store.yaml'), 'utf8')).groups.db;

/** Each member writes its own keys, and lists the acknowledged ones durably. `starts` has a line for each start of etcd. */
const WRITER = `n=0; while sleep 0.5; do n=$((n + 1)); key=key-$SKEP_SLOT-$SKEP_INCARNATION-$n
etcdctl put $key x >/dev/null 2>&1 && echo $key >>$SKEP_DATA/acknowledged && sync $SKEP_DATA/acknowledged; done`;
const COMMAND = `echo $SKEP_INCARNATION $$ >>$SKEP_DATA/starts; sync $SKEP_DATA/starts; (${WRITER}) & ${example.command}`;
/**
 * Prints the lost keys, and whether the etcd of the last start runs. The list is read first, so the store must have all of it.
 * A power cut can leave zeros in place of the list's last line.
 */
const INSPECT = `cd $SKEP_DATA; grep -ax 'key-db-[0-9-]*' acknowledged | sort >written
etcdctl get key- --prefix --keys-only >found || exit
kill -0 $(tail -n 1 starts | cut -d ' ' -f 2) || exit
echo '{"starts": "'$(cat starts)'", "written": '$(wc -l <written)', "lost": "'$(sort found | comm -23 written -)'"}'`;

interface Member {
  readonly starts: string;
  readonly written: number;
  readonly lost: string;
}

export function expectSuccess({ code, stdout, stderr }: Finished): string {
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

/** Starts etcd with the old release. */
export async function startOldEtcd(runner: OldRunner) {
  const { folder, build } = openProject(runner);
  const spec = join(folder, 'lab.yaml');
  const db = {
    ...(runner.tag ? { image: runner.tag.name } : build('db', '')),
    count: 3,
    disk: '1GiB',
    command: COMMAND,
    // A spec stores these as numbers.
    env: { PORT: 2379, SHARE: 0.5 },
    ready: { command: `${example.ready.command}test -s $SKEP_DATA/acknowledged`, within: '3m' },
    members: example.members,
    leader: example.leader,
    minReady: '1s',
  };
  const writeSpec = (changes: object = {}) =>
    writeFileSync(
      spec,
      JSON.stringify({ name: 'lab', groups: { db: { ...db, ...changes } }, ...runner.spec }),
    );
  writeSpec();
  expectSuccess(await runner.deployOld(spec));

  const clusterBy = async (skep: Skep): Promise<(ClusterView & { isWell: boolean }) | undefined> =>
    JSON.parse((await skep('status', '--json')).stdout).clusters?.[0];
  const written = new Map<string, number>();

  /** Waits until all members serve and write again. Expects no lost key, and returns the starts of each member. */
  async function inspect(skep: Skep): Promise<string[]> {
    await expect.poll(async () => (await clusterBy(skep))?.isWell, patiently).toBe(true);
    const starts: string[] = [];
    for (const slot of members) {
      let member: Member | undefined;
      const readWritten = async () => {
        member = JSON.parse(expectSuccess({ ...(await skep('exec', slot, INSPECT)), stderr: '' }));
        return member!.written;
      };
      await expect.poll(readWritten, patiently).toBeGreaterThan(written.get(slot) ?? 0);
      expect(member!.lost).toBe('');
      written.set(slot, member!.written);
      starts.push(member!.starts);
    }
    return starts;
  }
  return { spec, writeSpec, clusterBy, inspect };
}

export async function expectProgramsToOutlastUpgrades(runner: JourneyRunner): Promise<void> {
  const { skep, skepOld } = runner;
  const { spec, clusterBy, inspect } = await startOldEtcd(runner);
  const agents = async () => (await clusterBy(skep))!.nodes.map(({ agent }) => agent?.version);
  const controlApiVersion = async () => JSON.parse((await skep('status', '--json')).stdout).version;
  const old = PREVIOUS_VERSION;
  const first = await inspect(skepOld);
  // This command must work with the old control API, and say that it is old.
  expect(expectSuccess(await skep('status'))).toContain(`control API runs ${old}. To upgrade it`);

  expectSuccess(await runner.upgrade(spec));
  expect(await controlApiVersion()).toBe(version);
  expect(expectSuccess(await runner.deploy(spec, '--yes'))).toContain('No node needs a change.');
  expectSuccess(await skep('nodes', 'redeploy', '--outdated'));
  expect(await inspect(skep)).toEqual(first);
  expect(await agents()).toEqual([old, old, old]);
  expect(expectSuccess(await skep('status'))).toContain(`db-1, db-2, db-3 have older agents (${old})`);

  runner.tag?.move();
  await runner.killMachine((await clusterBy(skep))!.nodes[1]!);
  await expect.poll(agents, patiently).toEqual([old, version, old]);
  const healed = await inspect(skep);
  runner.tag?.moveBack();
  expect(healed).toEqual([first[0], expect.stringMatching(`^${first[1]} \\d+ \\d+$`), first[2]]);
  expect((await clusterBy(skep))!.olderAgents).toEqual(['db-1', 'db-3']);
  // The old command must work with this control API.
  expect(expectSuccess(await skepOld('nodes'))).toContain('db-2');

  expectSuccess(await runner.goBack(spec));
  expect(await controlApiVersion()).toBe(old);
  expect(await inspect(skepOld)).toEqual(healed);

  expectSuccess(await runner.upgrade(spec));
  expect(await controlApiVersion()).toBe(version);
  expect(await inspect(skep)).toEqual(healed);
  expect(await agents()).toEqual([old, version, old]);
}
