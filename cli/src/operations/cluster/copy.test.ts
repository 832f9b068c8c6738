/** A copy is exact, or it fails. A node may send any archive. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type ApiClient, copyHeaders } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { packTar, type TarHeader } from 'modern-tar';
import { expect, it } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { studyBench } from '../../testing/study-bench.ts';
import { copyFromNode, copyToNode } from './copy.ts';

const context = {
  host: createNodeHost(),
  interrupts: new AbortController(),
  output: { progress: { write() {} } },
} as unknown as Context;

const file = (name: string): TarHeader => ({ name, size: 0 });
const folder = (name: string): TarHeader => ({ name, size: 0, type: 'directory' });
const link = (name: string, linkname: string, type: 'symlink' | 'link' = 'symlink'): TarHeader => ({
  name,
  size: 0,
  type,
  linkname,
});

const nodeWith = (api: object) => ({
  api: api as ApiClient,
  cluster: 'lab',
  slot: 'db-1',
  path: 'data',
  mayUseTunnel: false,
});
const sending = (archive: Uint8Array, bytes = 1e6) =>
  nodeWith({
    copyFromNode: async () =>
      new Response(new Uint8Array(archive), { headers: { [copyHeaders.bytes]: `${bytes}` } }),
  });
/** Calls `onChunk` after each part of the archive, and `onEnd` with all of it. */
const receiving = (onEnd: (archive: Buffer) => void, onChunk = () => {}) =>
  nodeWith({
    async copyToNode({ body }: { body: AsyncIterable<Uint8Array> }) {
      const chunks = [];
      for await (const chunk of body) {
        chunks.push(chunk);
        onChunk();
      }
      onEnd(Buffer.concat(chunks));
    },
  });
const shell = (cwd: string, script: string, input?: Buffer) =>
  execFileSync('sh', ['-ec', script], { cwd, input });

it.each<[string, TarHeader[]]>([
  ['a path that leads up', [folder('data'), file('data/../../../outside/x')]],
  ['a file behind a link', [folder('data'), link('data/l', '../../../outside'), file('data/l/x')]],
  ['a link behind a link', [folder('data'), link('data/l', '../../../outside'), link('data/l/x', 'y')]],
  ['a link that leads up', [folder('data'), link('../../outside/x', 'y')]],
  ['a hard link to another file', [folder('data'), link('data/l', '../../study.yaml', 'link')]],
  ['a link instead of the folder', [link('data', '../outside')]],
  ['a second entry', [folder('data'), file('.bashrc')]],
  ['a repeated name', [folder('data'), file('data/x'), file('data/x')]],
  ['a named pipe', [folder('data'), { name: 'data/x', size: 0, type: 'fifo' }]],
])('writes nothing for an archive with %s', async (_, headers) => {
  const { at } = studyBench();
  for (const name of ['dest', 'outside']) mkdirSync(at(name));
  const node = sending(await packTar(headers.map((header) => ({ header }))));
  await expect(copyFromNode(context, node, at('dest'))).rejects.toMatchObject({ code: 'copy-failed' });
  expect([...readdirSync(at('dest')), ...readdirSync(at('outside'))]).toEqual([]);
});

it('refuses an archive that ends early, or is larger than announced', async () => {
  const { at } = studyBench();
  const archive = await packTar([{ header: { name: 'data', size: 1_024 }, body: new Uint8Array(1_024) }]);
  for (const length of [0, 700, 1_536])
    await expect(copyFromNode(context, sending(archive.subarray(0, length)), at('dest'))).rejects.toThrow(
      'incomplete',
    );
  await expect(copyFromNode(context, sending(archive, 1_000), at('dest'))).rejects.toThrow('announced');
  expect(readdirSync(at('.'))).not.toContain('dest');
});

const ODD_FILES = String.raw`mkdir -p data/empty; cd data
long=$(printf '%0200d' 0)
for name in 'a\\x2db' 'caf\351' 'caf\350' 'two\nlines' '\357\273\277mark' C: ' -x ' x$long $(printf '%095d' 0); do
  echo "$name" >"$(printf "$name")"
done
mkdir -p $long/$long; echo deep >$long/$long/$long; ln $long/$long/$long hard
ln -s "$(printf '/caf\351\\')$long" link; truncate -s 100000 sparse; chmod 700 sparse; touch -d 2001-02-03 sparse`;
const LIST = String.raw`find . -printf '%p %y %m %n %l\n' -type f -printf '%p %Ts\n' -exec md5sum {} + | sort`;

it.each(['tar', 'busybox tar'])(
  'keeps odd names, links and times in both directions, with %s',
  { tags: ['needs-gnu-tar', 'needs-busybox'] },
  async (tar) => {
    const { at } = studyBench();
    shell(at('.'), `mkdir node; ${ODD_FILES}`);
    const list = (path: string) => shell(at(path), `export LC_ALL=C; ${LIST}`).toString('latin1');
    const node = receiving((archive) => shell(at('node'), `${tar} -xpf -`, archive));
    await copyToNode(context, at('data'), node, false);
    expect(list('node/data')).toBe(list('data'));
    mkdirSync(at('back/data'), { recursive: true });
    await copyFromNode(context, sending(shell(at('node'), `${tar} -cf - ./data`)), at('back'));
    expect(list('back/data')).toBe(list('data'));
  },
);

it('does not send a named pipe, or a file that changes or vanishes', async () => {
  const { at } = studyBench();
  shell(at('.'), 'mkdir data odd; mkfifo odd/pipe; truncate -s 50M data/a data/b');
  const send = (name: string, onChunk?: () => void) =>
    copyToNode(
      context,
      at(name),
      receiving(() => {}, onChunk),
      false,
    );
  await expect(send('odd')).rejects.toThrow(/pipe is not a file/);
  await expect(send('data', () => writeFileSync(at('data/a'), 'x', { flag: 'a' }))).rejects.toThrow(
    'changed',
  );
  await expect(send('data', () => rmSync(at('data/b'), { force: true }))).rejects.toThrow(/data\/b/);
});
