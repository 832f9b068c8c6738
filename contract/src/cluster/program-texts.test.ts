import { expect, it } from 'vitest';
import {
  ClusterFile,
  ClusterSpec,
  clusterRefusal,
  resolveGroups,
  runnerAbilities,
  specChanges,
  templateChanges,
} from '../index.ts';

const specWith = (db: object) => ClusterSpec.parse({ name: 'lab', groups: { db: { command: 'db', ...db } } });
const refusalOf = (db: object) => clusterRefusal(specWith(db), runnerAbilities.docker);
/** Writes a reference to a variable, which a template literal would replace. */
const dollar = (inside: string) => `\${${inside}}`;

it.each([
  [{ env: { A: dollar('PASSWORD') } }, /^groups.db.env: Skep has no variable PASSWORD.*`secrets`.*DOLLAR/],
  [{ env: { A: dollar('B'), B: 'later' } }, /no variable B/],
  [{ env: { A: `x${dollar('SKEP_SLOT:-none')}` } }, /no defaults/],
  [{ env: { A: dollar('SKEP_PEERS_WEB') } }, /no variable SKEP_PEERS_WEB/],
  [{ command: ['db', `--home=${dollar('HOME')}`] }, /^groups.db.command: .* in word 2/],
  [{ preStop: ['drain', dollar('SKEP_SECRETS')] }, /^groups.db.preStop: /],
  [{ ready: { command: ['sh', 'check.sh', dollar('PORT')] } }, /^groups.db.ready: /],
  [{ env: { ID: 2 ** 60 } }, /number in ID is not exact.*quotes/],
  [{ command: ['db', 1e-7] }, /would get 1e-7/],
])('refuses %j', (db, message) => {
  expect(refusalOf(db)).toMatch(message);
});

it.each([
  {
    env: {
      A: 'pa$$word $HOME $2b$12$x',
      B: dollar('name'),
      C: `${dollar('A')} ${dollar('C')} ${dollar('SKEP_PEERS_DB')}`,
    },
  },
  { env: { DOLLAR: '$', A: `${dollar('DOLLAR')}{PASSWORD}` }, command: ['db', dollar('A'), 0.5, 8080] },
  { command: `db ${dollar('HOME:-/')}` },
  { command: ['/bin/bash', '-ec', `for N in 1; do echo ${dollar('N')}; done`] },
])('accepts %j', (db) => {
  expect(refusalOf(db)).toBeUndefined();
});

it('sees no change where the program gets the same text', () => {
  const [before, after] = [Number, String].map((as) =>
    specWith({
      env: { PORT: as(80), RATE: as(0.5) },
      command: ['db', as(1)],
      ready: { command: ['check', as(2)] },
    }),
  );
  const [old, next] = [before!, after!].map((spec) => resolveGroups(spec).get('db')!.template);
  expect([specChanges(before!, after!), templateChanges(old!, next!, 'program')]).toEqual([[], []]);
});

it.each([
  ['20Gi', '20GiB'],
  ['20G', '20GiB'],
  ['20g', '20GiB'],
  ['20 gb', '19GiB'],
  ['1536Mi', '2GiB'],
  ['20 GB', '20 GB'],
])('stores the disk %s as %s, which the previous release reads', (disk, stored) => {
  expect(ClusterFile.parse({ groups: { db: { command: 'db', disk } } }).groups!.db!.disk).toBe(stored);
});
