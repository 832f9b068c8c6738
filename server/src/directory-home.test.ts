import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { openDirectory } from './directory-home.ts';

it.each([
  ['master-secret', 0],
  ['master-secret', 40],
  ['admin-token', 0],
  ['viewer-token', 3],
  ['port', 0],
])('names the file %s if it has only %i bytes', async (name, bytes) => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-home-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const open = () => openDirectory(createNodeHost(), { SKEP_STATE_DIRECTORY: directory });
  const home = await open();
  home.onListening!(7700);
  await home.close();
  truncateSync(join(directory, name), bytes);
  await expect(open()).rejects.toThrow(`${join(directory, name)} is damaged`);
});
