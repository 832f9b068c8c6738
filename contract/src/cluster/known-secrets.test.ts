import { expect, it } from 'vitest';
import * as z from 'zod';
import { envIn, KnownSecrets } from './known-secrets.ts';

function listOf(contents: string[], env: object = {}): KnownSecrets {
  const known = new KnownSecrets();
  for (const content of contents) known.add({ kind: 'secret', name: 'key', value: btoa(content) });
  for (const secret of envIn({ env })) known.add(secret);
  return known;
}

const PEM = '-----BEGIN KEY-----\r\nMC4CAQAwBQYDK2VwBCIEIHh1\r\nq8Zr5T0pLw9sXk3v\r\n-----END KEY-----\r\n';

it.each([
  ['plum\n', 'wrong: plum.', 'wrong: [secret key].'],
  ['plum\r\n', btoa('plum\r\n'), '[secret key]'],
  [PEM, JSON.stringify({ pem: PEM.trim() }), '{"pem":"[secret key]"}'],
  [PEM, 'db-1 | q8Zr5T0pLw9sXk3v', 'db-1 | [secret key]'],
  [PEM, 'It ends with:\nYDK2VwBCIEIHh1\nq8Zr5T0pLw9sXk3v', 'It ends with:\n[secret key]\n[secret key]'],
  [PEM, 'printed MC4CAQAwB. That is not JSON', 'printed [secret key]. That is not JSON'],
  ['plum4711pear', 'um4711pear, plum4711p', '[secret key], [secret key]'],
  ['correct-horse-battery-staple', 'horse-battery-staple', '[secret key]'],
  ['postgres://ada:plum@db/production', 'postgres is in production', 'postgres is in production'],
  ['{"address":"a1b2c3d4"}', '{"address":"a9"}', '{"address":"a9"}'],
  ['secret', 'a secret', 'a [secret key]'],
  [
    'port 6379\nrequirepass Tr0ub4dor3xy\n',
    'on port 6379 with Tr0ub4dor3xy',
    'on [secret key] with [secret key]',
  ],
  ['requirepass "plum and pear"', 'pw=plum and pear', 'pw=[secret key]'],
  ["USER=ada\nDB_PASSWORD='plum'\n", 'ada: plum', 'ada: [secret key]'],
  ['{"user": "ada", "token":"plum"}', 'ada: plum', 'ada: [secret key]'],
  ['postgres://ada:plum@db/production', 'ada: plum', 'ada: [secret key]'],
  ['auth: true', 'that is true', 'that is true'],
  ['seed 0123456789abcdef0123', 'it is 0123456789abcdef0123', 'it is [secret key]'],
])('hides the secret %j in %j', (content, text, hidden) => {
  const known = listOf([content]);
  expect([known.hide(text), known.hide(hidden)]).toEqual([hidden, hidden]);
});

it('keeps different values apart', () => {
  expect(listOf(['of-db-1', 'of-db-2', 'of-db-1']).hide('of-db-2 of-db-1')).toBe(
    '[secret key 2] [secret key]',
  );
});

it('can leave the settings in a text', () => {
  const env = { MODE: 'gossipsub', USER: 'postgres', DB_PASSWORD: 'postgres', URL: 'db://ada:plum@db' };
  expect(listOf(['pear'], env).hide('gossipsub postgres db://ada:plum@db pear', 'passwords')).toBe(
    'gossipsub [env USER] [env URL] [secret key]',
  );
});

it('returns data that still fits its schema', () => {
  const value = z.union([z.number(), z.string().max(16)]);
  const schema = z.array(z.object({ reason: z.enum(['over']), value }));
  expect(listOf(['over']).hideIn([{ reason: 'over', value: 'over and over' }], { schema })).toEqual([
    { reason: 'over', value: '[secret key] and' },
  ]);
});
