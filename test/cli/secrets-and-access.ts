/** Nodes get their own secrets, and their operator reaches their ports and files. The tests of all runners share this. */
import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Running } from 'skep/testing';
import { expect, onTestFinished } from 'vitest';
import { type DiskRunner, openProject, patiently } from './kept-data.ts';

export interface SecretRunner extends DiskRunner {
  start(...args: string[]): Running;
  /** Creates or changes a secret. By default, it is a file beside the spec. */
  putSecret?(source: string, value: Buffer): Promise<unknown>;
  /** Everything that Skep has saved on this runner, such as its store and the settings of its machines. */
  saved(): Promise<string> | string;
  /** More fields of the group `db`. */
  readonly fields?: object;
}

/** The content of all files below some paths. */
export const textBelow = (...paths: string[]): string =>
  execFileSync('find', [...paths, '-type', 'f', '-exec', 'cat', '{}', '+'], {
    encoding: 'latin1',
    maxBuffer: 2 ** 28,
    stdio: 'pipe',
  });

/**
 * Publishes a hash of its secrets, and answers with its name. It does not listen at the loopback address.
 * Like Redis in protected mode, it serves only clients with that address.
 */
const SERVER = `const { SKEP_SECRETS, SKEP_SLOT, SKEP_ADDRESS } = process.env;
const files = fs.readdirSync(SKEP_SECRETS).sort().map((name) => fs.readFileSync(SKEP_SECRETS + '/' + name));
console.log(JSON.stringify({ tags: { secrets: require('crypto').hash('sha256', Buffer.concat(files)) } }));
fs.appendFileSync(process.env.SKEP_DATA + '/starts', 'x');
const answerTo = ({ remoteAddress }) => remoteAddress === '127.0.0.1' ? SKEP_SLOT.padEnd(300000) : 'denied';
http.createServer(({ socket }, response) => response.end(answerTo(socket))).listen(8000, SKEP_ADDRESS);`;

/** Passes if the secrets are in memory, and in none of the node's files. The program's image sets IN_IMAGE. */
const CHECK = `set -e
echo "$IN_IMAGE" "$(stat -f -c %T "$SKEP_SECRETS/key")"
head -n 1 "$SKEP_SECRETS/key" | grep -rlFsf - -D skip "$SKEP_DATA/" "$(dirname "$SKEP_NODES")/" | (! grep .)`;

export async function expectSecretsAndAccess(runner: SecretRunner): Promise<void> {
  const { folder, cluster, run, node, build, apply } = openProject(runner);
  const planted: string[] = [];
  const values = new Map<string, Buffer>();
  async function put(source: string): Promise<void> {
    planted.push(randomBytes(12).toString('hex'));
    // A key is not always valid text.
    const value = Buffer.concat([Buffer.from(`${planted.at(-1)}\n`), Buffer.of(0, 0xff)]);
    values.set(source, value);
    if (runner.putSecret) await runner.putSecret(source, value);
    else {
      mkdirSync(dirname(join(folder, source)), { recursive: true });
      writeFileSync(join(folder, source), value);
    }
  }
  const expectSecrets = (slot: string, generation: number, ...sources: string[]) => {
    const secrets = hash('sha256', Buffer.concat(sources.map((source) => values.get(source)!)));
    return expect
      .poll(() => node(slot), patiently)
      .toMatchObject({ generation, health: 'healthy', tags: { secrets } });
  };
  const server = { command: ['node', '-e', SERVER], ready: { tcp: 8000 }, minReady: '1s' };
  const secrets = { key: 'keys/$SKEP_SLOT', token: 'common/token' };
  const groupsWith = (count: number) => ({
    db: {
      ...build('db', 'ENV IN_IMAGE=yes\nUSER 1234'),
      ...server,
      count,
      disk: '1GiB',
      secrets,
      ...runner.fields,
    },
    plain: { ...server, disk: 'none', secrets: { key: 'common/token' } },
  });

  for (const source of ['keys/db-1', 'keys/db-2', 'common/token']) await put(source);
  expect(await apply(groupsWith(2))).toMatch(/exit 0$/);
  await expectSecrets('db-1', 1, 'keys/db-1', 'common/token');
  await expectSecrets('db-2', 1, 'keys/db-2', 'common/token');
  await expectSecrets('plain-1', 1, 'common/token');

  const grown = groupsWith(3);
  const refused = await apply({ ...grown, db: { ...grown.db, env: { VERSION: 2 } } });
  expect(refused).toMatch(/db-3 cannot get its secret `key`\..*db-3.*exit [^0]$/s);
  expect(await run('nodes', 'add', '--group', 'db')).toMatch(/db-3 cannot get its secret.*exit 5$/s);
  expect((await cluster())!.nodes).toMatchObject(Array(3).fill({ generation: 1, program: { starts: 1 } }));

  writeFileSync(join(folder, 'check.sh'), CHECK);
  const checked = await run('nodes', 'test', '--script', join(folder, 'check.sh'));
  expect(checked).toMatch(runner.image ? /db-2 \| yes tmpfs\n.*exit 0$/s : /db-2 \| +tmpfs\n.*exit 0$/s);

  const forward = runner.start('port-forward', 'db-1', ':8000', '--json');
  onTestFinished(() => void forward.child.kill('SIGINT'));
  const { port } = JSON.parse(await forward.line());
  const page = () =>
    fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } }).then((answer) => answer.text());
  expect(await Promise.all([page(), page()])).toEqual(Array(2).fill('db-1'.padEnd(300_000)));

  // The files of db-1 go to this computer, and from there to its empty disk.
  mkdirSync(join(folder, 'tree/sub'), { recursive: true });
  const data = randomBytes(3_000_000);
  writeFileSync(join(folder, 'tree/sub', 'long name '.repeat(20)), data);
  expect(await run('cp', join(folder, 'tree'), 'db-1:.')).toMatch(/1 file.*exit 0$/s);
  expect(await run('cp', 'db-1:missing', folder)).toMatch(/missing does not exist.*exit 5$/s);
  expect(await run('cp', 'db-1:.', join(folder, 'backup'))).toMatch(/2 files.*exit 0$/s);
  await put('keys/db-1');
  expect(await run('nodes', 'redeploy', 'db-1', '--empty-disk', '--yes')).toMatch(/exit 0$/);
  await expectSecrets('db-1', 2, 'keys/db-1', 'common/token');
  await expect.poll(page, patiently).toMatch(/^db-1/);
  expect(await run('fault', '{kind: stop, nodes: db-1}')).toMatch(/exit 0$/);
  await expect.poll(() => node('db-1'), patiently).toMatchObject({ program: { state: 'stopped' } });
  expect(await run('cp', `${folder}/backup/.`, 'db-1:.')).toMatch(/has files.*--replace.*exit 5$/s);
  expect(await run('cp', '--replace', '--yes', `${folder}/backup/.`, 'db-1:.')).toMatch(/exit 0$/);
  expect(await run('fault', '{kind: restart, nodes: db-1, disk: keep}')).toMatch(/exit 0$/);
  await expectSecrets('db-1', 2, 'keys/db-1', 'common/token');
  expect(await run('cp', 'db-1:$SKEP_DATA', join(folder, 'again'))).toMatch(/2 files.*exit 0$/s);
  expect(textBelow(join(folder, 'again/tree')) === data.toString('latin1')).toBe(true);
  expect(textBelow(join(folder, 'again/starts'))).toBe('xx');

  const answers = [
    ['status', '--json'],
    ['events', '--json'],
    ['logs', 'db'],
    ['logs', 'plain'],
  ];
  const saved = await runner.saved();
  expect(saved.includes('keys/$SKEP_SLOT')).toBe(true);
  const seen = [refused, checked, saved, ...(await Promise.all(answers.map((args) => run(...args))))].join();
  // A placeholder would show that the stored text has the value.
  const forms = [...planted.flatMap((text) => [text, btoa(text)]), '[secret '];
  expect(forms.filter((text) => seen.includes(text))).toEqual([]);
}
