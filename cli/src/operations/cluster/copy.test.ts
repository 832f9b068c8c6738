/** A node may send any archive. */
import { mkdirSync, readdirSync } from 'node:fs';
import type { ApiClient } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { packTar, type TarHeader } from 'modern-tar';
import { expect, it } from 'vitest';
import type { Context } from '../../basics/context.ts';
import { studyBench } from '../../testing/study-bench.ts';
import { copyFromNode } from './copy.ts';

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

it.each<[string, TarHeader[]]>([
  ['a path that leads up', [folder('data'), file('data/../../../outside/x')]],
  ['a file behind a link', [folder('data'), link('data/l', '../../../outside'), file('data/l/x')]],
  ['a link behind a link', [folder('data'), link('data/l', '../../../outside'), link('data/l/x', 'y')]],
  ['a link that leads up', [folder('data'), link('../../outside/x', 'y')]],
  ['a hard link to another file', [folder('data'), link('data/l', '../../study.yaml', 'link')]],
  ['a link instead of the folder', [link('data', '../outside')]],
  ['a second entry', [folder('data'), file('.bashrc')]],
])('writes nothing for an archive with %s', async (_, headers) => {
  const { at } = studyBench();
  for (const name of ['dest', 'outside']) mkdirSync(at(name));
  const archive = await packTar(headers.map((header) => ({ header })));
  const api = { copyFromNode: async () => new Response(archive) } as unknown as ApiClient;
  const node = { api, cluster: 'lab', slot: 'db-1', path: 'data', mayUseTunnel: false };
  await expect(copyFromNode(context, node, at('dest'))).rejects.toMatchObject({ code: 'copy-failed' });
  expect([...readdirSync(at('dest')), ...readdirSync(at('outside'))]).toEqual([]);
});
