import { execSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { missingFiles } from '@skep/contract';
import { expect, it, onTestFinished } from 'vitest';
import { packsIn } from './packs.ts';

/** A store, and the output of `command` in a folder with a program. */
function prepare(command: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'skep-packs-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const bytes = execSync(`mkdir lib; printf text > app.py; seq 99999 > lib/a.py; ${command}`, { cwd });
  return { store: packsIn(cwd), bytes, stored: () => readdirSync(join(cwd, 'packs')) };
}

it.each(['app.py lib', './app.py lib/', '.'])('lists the entries of `tar czf - %s`', async (names) => {
  const { store, bytes, stored } = prepare(`tar czf - ${names}`);
  const id = hash('sha256', bytes);
  expect(await store.add(Readable.from(bytes))).toEqual({
    'app.py': { id, sha256: hash('sha256', 'text') },
    lib: { id, sha256: id },
  });
  expect(stored()).toEqual([id]);
  expect(hash('sha256', await new Response(await store.read(id)).bytes())).toBe(id);
});

it.each([
  ['tar cf - app.py', 'invalid'],
  ['gzip < lib/a.py', 'invalid'],
  ['tar czf - lib | head -c -100', 'invalid'],
  ['ln -s ../../x lib/out; tar czf - lib', 'link lib/out leads outside'],
  ['ln -s /etc/hosts out; tar czf - out', 'link out leads outside'],
  ['ln -s .. lib/up; ln -s lib/up/.. out; tar czf - out lib', 'link out leads outside'],
  ['tar cf a.tar lib; echo new > lib/a.py; tar rf a.tar ./lib/a.py; gzip < a.tar', 'lib/a.py appears twice'],
  ['cd lib; tar czPf - ../app.py a.py', '../app.py is outside'],
])('refuses the output of `%s`, and keeps nothing', async (command, reason) => {
  const { store, bytes, stored } = prepare(command);
  await expect(store.add(Readable.from(bytes))).rejects.toThrow(reason);
  expect(stored()).toEqual([]);
});

it('accepts links inside the pack, and finds a path inside a listed folder', async () => {
  const { store, bytes } = prepare('ln -s ../app.py lib/link; ln app.py lib/hard; tar czf - .');
  const packs = await store.add(Readable.from(bytes));
  const naming = (path: string) => ({ groups: { app: { count: 1, files: [path] } } });
  expect(missingFiles(naming('lib/a.py'), packs)).toBeUndefined();
  expect(missingFiles(naming('library'), packs)).toContain('no pack with library');
});

it('refuses a small pack that expands beyond the limit', { tags: ['slow'] }, async () => {
  const { store, bytes: header } = prepare('truncate -s 600M zeros; tar cf - zeros | head -c 512 | gzip');
  const content = Array(600).fill(gzipSync(Buffer.alloc(2 ** 20)));
  await expect(store.add(Readable.from([header, ...content]))).rejects.toThrow('more than 512 MiB');
});
