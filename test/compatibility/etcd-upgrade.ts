/**
 * The real release of format 1 runs three members of etcd, and this version takes them over. The tests of all
 * runners share this.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finished } from 'skep/testing';
import { expect } from 'vitest';
import { type DiskRunner, ETCD, openProject, patiently } from '../cli/kept-data.ts';

export interface UpgradeSteps extends DiskRunner {
  /** Deploys the spec with the old release. */
  deployOld(spec: string): Promise<Finished>;
  /** Runs another command of the old release that reaches the cluster. */
  skepOld(...args: string[]): Promise<Finished>;
  /**
   * The steps before the first deployment that succeeds. It gets a function that deploys the spec, and
   * returns the output.
   */
  prepare?(deploy: () => Promise<string>): Promise<void>;
}

const members = ['db-1', 'db-2', 'db-3'];

/** Returns the output of the deployment that has upgraded. */
export async function expectEtcdToSurviveUpgrade(steps: UpgradeSteps): Promise<string> {
  const { folder, build, apply, cluster, disks, run } = openProject(steps);
  // The old release has no `SKEP_INCARNATION`, so the two write different keys. Each member publishes the
  // keys of its own copy.
  const report = `until etcdctl put key-$SKEP_SLOT-\${SKEP_INCARNATION:+new} x; do sleep 1; done; touch /tmp/wrote
while sleep 1; do echo '{"tags": {"keys": "'$(etcdctl get key- --prefix --keys-only --consistency=s | xargs)'"}}'; done`;
  const db = {
    ...build('db', ''),
    count: 3,
    disk: '1GiB',
    command: `(${report}) & ${ETCD}`,
    ready: { command: 'test -e /tmp/wrote', within: '3m' },
    minReady: '1s',
  };
  const spec = join(folder, 'lab.yaml');
  writeFileSync(spec, JSON.stringify({ name: 'lab', groups: { db }, ...steps.spec }));
  const old = await steps.deployOld(spec);
  expect(old.code, old.stdout + old.stderr).toBe(0);
  const [before] = JSON.parse((await steps.skepOld('status', '--json')).stdout).clusters;

  await steps.prepare?.(() => apply({ db }));
  const output = await apply({ db });
  expect(output).toMatch(/exit 0$/);
  const keys = members.flatMap((slot) => [`key-${slot}-`, `key-${slot}-new`]).join(' ');
  await expect
    .poll(async () => (await cluster())?.nodes.map(({ tags }) => tags?.keys), patiently)
    .toEqual([keys, keys, keys]);
  expect(await cluster()).toMatchObject({ uid: before.uid, createdAtMs: before.createdAtMs });
  expect(await disks()).toMatchObject(members.map((slot) => ({ cluster: 'lab', slot, state: 'in-use' })));
  expect(await run('events')).toMatch(/created/);
  return output;
}
