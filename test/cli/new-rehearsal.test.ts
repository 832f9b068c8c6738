/** `skep new rehearsal`, up to the point at which Skep accepts the scenario. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, expect, it } from 'vitest';

const directory = mkdtempSync(join(tmpdir(), 'skep-new-rehearsal-'));
afterAll(() => rmSync(directory, { recursive: true }));

const at = (name: string) => join(directory, name);
const read = (name: string) => readFileSync(at(name), 'utf8');
const edit = (name: string, from: string, to: string) =>
  writeFileSync(at(name), read(name).replaceAll(from, to));

async function skep(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, at('state'));
  return `${stdout}${stderr}exit ${code}`;
}

it('writes a scenario with secrets of its own, which Skep accepts only after both edits', async () => {
  const secrets = '{ key: keys/$SKEP_SLOT, token: keys/token }';
  writeFileSync(at('store.yaml'), `groups:\n  db: { count: 3, command: sleep 100, secrets: ${secrets} }\n`);
  expect(await skep('new', 'rehearsal', at('store.yaml'))).toMatch(/test-secrets.*skep run .*exit 0$/s);
  expect(read('store-next.yaml')).toBe(read('store.yaml'));
  expect(read('store-rehearsal.yaml')).toMatch(
    /key: test-secrets\/\$SKEP_SLOT-key\s+token: test-secrets\/db-token/,
  );

  const check = () => skep('study', 'check', at('store-rehearsal.yaml'));
  expect(await check()).toMatch(/workload\.add: Write a shell command.*workload\.read.*exit 1$/s);
  edit('store-rehearsal.yaml', "''", 'echo');
  expect(await skep('run', at('store-rehearsal.yaml'))).toMatch(/nothing to rehearse.*exit 2$/s);
  edit('store-next.yaml', 'sleep 100', 'sleep 200');
  expect(await check()).toMatch(/exit 0$/);
}, 60_000);

it.each([
  ['missing', undefined, /missing\.yaml/],
  ['swarm', 'peers: 3', /has no nodes that run a program/],
  ['scenario', 'name: ab\ncluster: store.yaml', /is a scenario/],
  ['taken', 'groups: { db: { command: sleep 100 } }', /taken-next\.yaml already exists/],
])(
  'writes nothing for %s.yaml',
  async (name, text, message) => {
    if (text !== undefined) writeFileSync(at(`${name}.yaml`), text);
    writeFileSync(at('taken-next.yaml'), 'mine');
    const before = readdirSync(directory);
    const output = await skep('new', 'rehearsal', at(`${name}.yaml`));
    expect(output).toMatch(message);
    expect(output).not.toMatch(/exit 0$/);
    expect([readdirSync(directory), read('taken-next.yaml')]).toEqual([before, 'mine']);
  },
  60_000,
);

it('is refused if two folders have the same code', async () => {
  mkdirSync(at('deployed'));
  for (const folder of ['', 'deployed/']) {
    writeFileSync(at(`${folder}same.yaml`), 'groups: { db: { command: sh db.sh, files: [db.sh] } }');
    writeFileSync(at(`${folder}db.sh`), 'sleep 100');
  }
  writeFileSync(at('both.yaml'), 'name: both\ncluster: deployed/same.yaml\nupdate: same.yaml');
  expect(await skep('run', at('both.yaml'), '--out', at('runs'))).toMatch(/nothing to rehearse.*exit 2$/s);
}, 60_000);
