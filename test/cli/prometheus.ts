/** Debian's Prometheus follows a cluster of etcd, with the files of the guide. The tests of processes and of AWS share this. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { freePort } from '../setup/free-port.ts';
import { type DiskRunner, patiently } from './kept-data.ts';

const guide = readFileSync(join(import.meta.dirname, '../../docs/how-to/operate-a-cluster.md'), 'utf8');
const section = guide.split('## Monitor with Prometheus')[1]!;
const [specText, configuration] = section.match(/(?<=```yaml\n).+?(?=```)/gs) as [string, string];

/** Lets db-4 join the others. etcd takes the last value of an option. */
const JOIN = `$([ $SKEP_SLOT != db-4 ] || echo --initial-cluster-state existing --initial-cluster ${[1, 2, 3, 4].map((each) => `db-${each}=http://db-${each}:2380`)})`;

/** Leaves the cluster `store` running, with four nodes. `image` must have etcd. */
export async function expectPrometheusToFollow({ deploy, skep, image }: DiskRunner): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'skep-prometheus-'));
  const spec = parse(specText);
  async function succeed(result: ReturnType<typeof skep>): Promise<string> {
    const { code, stdout, stderr } = await result;
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  }
  function apply(count: number): Promise<string> {
    const { db } = spec.groups;
    const changed = {
      ...db,
      count,
      minReady: '1s',
      command: `${db.command} ${JOIN}`,
      ...(image && { build: '.' }),
    };
    writeFileSync(join(folder, 'store.yaml'), JSON.stringify({ ...spec, groups: { db: changed } }));
    return succeed(deploy(join(folder, 'store.yaml'), '--yes'));
  }
  writeFileSync(join(folder, 'Dockerfile'), `FROM ${image}\n`);
  writeFileSync(join(folder, '.dockerignore'), '*\n');
  await apply(3);

  const [, creation, tokenFile] = /npx skep (tokens create .*) >([\w.]+)/.exec(section)!;
  writeFileSync(join(folder, tokenFile!), await succeed(skep(...creation!.split(' '))));
  const { api } = JSON.parse(await succeed(skep('status', '--json')));
  writeFileSync(join(folder, 'prometheus.yml'), configuration.replace('http://127.0.0.1:7700', api));
  const address = `127.0.0.1:${await freePort()}`;
  const options = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ];
  const prometheus = spawn('prometheus', options, { cwd: folder, stdio: 'ignore' });
  const exited = once(prometheus, 'exit');
  onTestFinished(async () => {
    prometheus.kill('SIGKILL');
    await exited;
    rmSync(folder, { recursive: true });
  });
  async function query(expression: string): Promise<{ metric: Record<string, string> }[]> {
    const answer = await fetch(
      `http://${address}/api/v1/query?${new URLSearchParams({ query: expression })}`,
    );
    return ((await answer.json()) as { data: { result: [] } }).data.result;
  }
  const expectNodes = (expression: string, ...nodes: string[]) =>
    expect
      .poll(async () => (await query(expression)).map(({ metric }) => metric.node).sort(), patiently)
      .toEqual(nodes);

  await expectNodes('etcd_server_has_leader == 1', 'db-1', 'db-2', 'db-3');
  expect((await query('up{node="db-1"}'))[0]!.metric).toEqual({
    __name__: 'up',
    job: 'store',
    instance: 'store/db-1',
    cluster: 'store',
    group: 'db',
    node: 'db-1',
  });

  await succeed(skep('fault', '{kind: partition, nodes: db-3, for: 10m}'));
  await expectNodes('etcd_server_has_leader == 0', 'db-3');
  await succeed(skep('fault', 'cancel', '1'));
  await expectNodes('etcd_server_has_leader == 1', 'db-1', 'db-2', 'db-3');

  await succeed(skep('nodes', 'redeploy', 'db-2'));
  await expectNodes('changes(process_start_time_seconds[1h]) > 0 and etcd_server_has_leader == 1', 'db-2');

  // etcd refuses a new member for a few seconds after another has returned.
  const add = () => skep('exec', 'db-1', 'etcdctl member add db-4 --peer-urls http://db-4:2380');
  await expect.poll(add, patiently).toMatchObject({ code: 0 });
  await apply(4);
  await expectNodes('etcd_server_has_leader == 1', 'db-1', 'db-2', 'db-3', 'db-4');
}
