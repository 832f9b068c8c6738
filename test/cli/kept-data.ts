/** Programs keep their data through everything that ends their machines. The tests of several runners share this. */
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterView, Disk } from '@skep/contract';
import type { Finished } from 'skep/testing';
import { expect, onTestFinished } from 'vitest';

export interface DiskRunner {
  /** Runs `skep up` or `skep aws deploy` with these arguments. */
  deploy(...args: string[]): Promise<Finished>;
  /** Runs another command that reaches the cluster. */
  skep(...args: string[]): Promise<Finished>;
  /** The base of the images. Without one, the nodes run on this computer. */
  readonly image?: string;
  /** More fields of the cluster's spec. */
  readonly spec?: object;
  /** Whether a new image keeps the machines. */
  readonly pullsImages?: boolean;
}

export const patiently = { timeout: 300_000, interval: 1_000 };

export function openProject({ deploy, skep, image, spec }: DiskRunner) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-kept-data-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const textOf = ({ code, stdout, stderr }: Finished) => `${stdout}${stderr}exit ${code}`;
  const cluster = async (): Promise<ClusterView | undefined> =>
    JSON.parse((await skep('status', '--json')).stdout).clusters?.[0];
  return {
    folder,
    cluster,
    disks: async (...args: string[]): Promise<Disk[]> =>
      JSON.parse((await skep('disks', '--json', ...args)).stdout),
    run: (...args: string[]) => skep(...args).then(textOf),
    node: async (name: string) => (await cluster())?.nodes.find(({ slot }) => slot === name),
    /** Writes a Dockerfile with these lines, and returns the fields of a group that builds it. */
    build(name: string, lines: string) {
      mkdirSync(join(folder, name), { recursive: true });
      writeFileSync(join(folder, name, 'Dockerfile'), `FROM ${image}\n${lines}\n`);
      return image ? { build: name } : {};
    },
    async apply(groups: object) {
      writeFileSync(join(folder, 'lab.yaml'), JSON.stringify({ name: 'lab', groups, ...spec }));
      return textOf(await deploy(join(folder, 'lab.yaml'), '--yes'));
    },
  };
}

const members = ['db-1', 'db-2', 'db-3'];
/** The members use node names, because the address of a pod changes. */
export const ETCD = `[ "$VERSION" != bad ] && exec etcd --name $SKEP_SLOT --data-dir $SKEP_DATA/etcd
  --initial-cluster ${members.map((name) => `${name}=http://${name}:2380`)}
  --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$SKEP_SLOT:2380
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$SKEP_SLOT:2379`.replaceAll(
  '\n',
  '',
);

interface EtcdSteps {
  /** Expects all keys so far, and one new key from each member that has started. By default, all have. */
  expectKeys(starts?: number): Promise<void>;
  /** Applies the spec with this number of members, and returns the output. */
  up(count?: number): Promise<string>;
}

/** Starts three members of etcd, and lets `steps` stop and start them. Each member reads the keys from its own copy. */
async function withEtcd(
  runner: DiskRunner,
  steps: (etcd: EtcdSteps & ReturnType<typeof openProject>) => Promise<void>,
): Promise<void> {
  const project = openProject(runner);
  const { cluster, build, apply } = project;
  // Each start writes one key, and then publishes all that the member has. `ready` passes only after the write.
  const report = `until etcdctl put key-$SKEP_SLOT-$SKEP_INCARNATION x; do sleep 1; done; touch /tmp/wrote-$SKEP_INCARNATION
while sleep 1; do keys=$(etcdctl get key- --prefix --keys-only --consistency=s | xargs); echo '{"tags": {"keys": "'$keys'"}}'; done`;
  const db = {
    ...build('db', ''),
    disk: '1GiB',
    command: `(${report}) & ${ETCD}`,
    ready: { command: 'test -e /tmp/wrote-$SKEP_INCARNATION', within: '3m' },
    minReady: '1s',
  };
  const up = (count = 3) => apply({ db: { ...db, count } });
  let acknowledged: string[] = [];
  async function expectKeys(starts = 3): Promise<void> {
    const keysOfMembers = async () =>
      (await cluster())?.nodes.map(({ tags }) => tags?.keys?.split(' ') ?? []);
    // A repeated incarnation would overwrite a key, and an empty cluster would lack the earlier ones.
    const wanted = acknowledged.length + starts;
    await expect
      .poll(async () => (await keysOfMembers())?.map(({ length }) => length), patiently)
      .toEqual([wanted, wanted, wanted]);
    const found = (await keysOfMembers())!;
    expect(found).toEqual(Array(3).fill(expect.arrayContaining(acknowledged)));
    acknowledged = found[0]!;
  }
  expect(await up()).toMatch(/exit 0$/);
  await expectKeys();
  await steps({ ...project, up, expectKeys });
}

/** `skep down` keeps the keys of etcd and the addresses, and only a request deletes the disks. */
export function expectEtcdToOutlastDown(runner: DiskRunner): Promise<void> {
  return withEtcd(runner, async ({ run, up, expectKeys, disks, cluster }) => {
    // Only a pod gets a new address.
    const addresses = async () =>
      (await cluster())!.nodes.map(({ machine, address }) => machine!.startsWith('skep-') || address);
    const before = await addresses();
    expect(await run('disks', 'delete', 'db-1', '--yes')).toMatch(/db-1 still uses its disk.*exit [^0]$/s);
    expect(await run('down', '--yes')).toMatch(
      /disks stay: db-1 .*db-3 .*skep disks delete --all --cluster lab.*exit 0$/s,
    );
    expect(await disks()).toMatchObject(members.map((slot) => ({ cluster: 'lab', slot, state: 'unused' })));
    expect(await up()).toMatch(/earlier disks, with the data: db-1 .*exit 0$/s);
    await expectKeys();
    expect(await addresses()).toEqual(before);

    expect(await run('down', '--delete-disks')).toMatch(/deletes the disks of db-1 .*Use --yes.*exit 2$/s);
    expect(await run('down', '--yes')).toMatch(/exit 0$/);
    expect(await run('disks', 'delete', '--all', '--cluster', 'lab')).toMatch(/Use --yes.*exit 2$/s);
    expect(await run('disks', 'delete', 'db-3', '--yes')).toMatch(/exit 0$/);
    expect(await disks()).toHaveLength(2);
    expect(await run('disks', 'delete', '--all', '--cluster', 'lab', '--yes')).toMatch(/exit 0$/);
    expect(await disks()).toEqual([]);
  });
}

/** The control API dies and loses its store. `state` is the state folder of a local runner. */
export async function destroyStore(state: string): Promise<void> {
  const { pid } = JSON.parse(readFileSync(join(state, 'control-api.json'), 'utf8'));
  process.kill(pid, 'SIGKILL');
  await expect.poll(() => existsSync(`/proc/${pid}/fd/0`)).toBe(false);
  for (const path of globSync(join(state, 'control-api/*.sqlite*'))) rmSync(path);
}

/** Appends to a file at each start, and publishes the file as a tag. */
export const COUNTER = `printf x >>$SKEP_DATA/starts; sync
echo '{"tags": {"starts": "'$(cat $SKEP_DATA/starts)'"}}'; exec sleep 1d`;
