/** The README's etcd changes its size while a client writes to each member in turn. The tests of all runners share this. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { examples } from './examples.ts';
import { type DiskRunner, openProject, patiently } from './kept-data.ts';

const WRITER = `touch $SKEP_DATA/acknowledged; n=0; while sleep 0.1; do n=$((n + 1)); member=db-$((n % 5 + 1)); key=key-$SKEP_INCARNATION-$n
grep -qw $member $SKEP_NODES || continue
etcdctl --endpoints $member:2379 --dial-timeout 1s --command-timeout 1s put $key x >/dev/null 2>&1 && echo $key >>$SKEP_DATA/acknowledged; done`;
/** Prints the number of acknowledged keys, and then those that a member lacks. */
const lostOn = (member: string) => `cd $SKEP_DATA; sort acknowledged >written
etcdctl --endpoints ${member}:2379 get key- --prefix --keys-only >found || exit
echo written $(wc -l <written) lost $(sort found | comm -23 written -)`;

const { db } = parse(readFileSync(join(examples, 'members/store.yaml'), 'utf8')).groups;
/** Each runner has its own `build`. */
const readmeEtcd = { ...db, build: undefined };

export function openQuorum(runner: DiskRunner) {
  const project = openProject(runner);
  const { apply, build, run } = project;
  const common = { ...build('db', ''), disk: '1GiB', minReady: '1s' };
  const up = (count: number, changes: object = {}) =>
    apply({ db: { ...readmeEtcd, ...common, count, ...changes }, client: { ...common, command: WRITER } });
  let written = 0;

  /** Each of these nodes must be a voter, and have all keys. There must be no other member, and the client must have written more. */
  async function expectMembers(...numbers: number[]): Promise<void> {
    const names = numbers.map((number) => `db-${number}`);
    const list = await run('exec', names[0]!, 'etcdctl member list');
    expect(list.match(/(?<=, started, )\S+(?=,.*false$)/gm)?.sort(), list).toEqual(names);
    expect(list.match(/2380/g), list).toHaveLength(names.length);
    const countOn = async (name: string) =>
      Number(/^written (\d+) lost$/m.exec(await run('exec', 'client-1', lostOn(name)))?.[1]);
    await expect.poll(() => countOn(names[0]!), patiently).toBeGreaterThan(written);
    for (const name of names)
      expect(await run('exec', 'client-1', lostOn(name))).toMatch(/^written \d+ lost$/m);
    written = await countOn(names[0]!);
  }

  async function resize(count: number): Promise<void> {
    expect(await up(count)).toMatch(/exit 0$/);
    await expectMembers(...Array.from({ length: count }, (_, at) => at + 1));
  }
  return { ...project, up, resize, expectMembers };
}
