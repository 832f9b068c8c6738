/** Runs libtorrent through its Python binding. */
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Client, isRunnable, killAndWait, spawnClient } from './client.ts';

const PYTHON = '/usr/bin/python3';

export const libtorrent: Client = {
  name: 'libtorrent',
  createsEmptyFiles: true,
  acceptsLoopback: true,
  isInstalled: () => isRunnable(PYTHON, '-c', 'import libtorrent'),
  start: async (job) => {
    const child = spawnClient(
      job,
      PYTHON,
      [join(import.meta.dirname, 'libtorrent_client.py'), JSON.stringify(job)],
      ['ignore', 'pipe', 'inherit'],
    );
    const complete = new Promise<void>((resolve, reject) => {
      createInterface({ input: child.stdout! }).on('line', (line) => line === 'complete' && resolve());
      child.once('exit', (code) => reject(new Error(`libtorrent exited with ${code}`)));
    });
    complete.catch(() => {});
    return { complete, stop: () => killAndWait(child) };
  },
};
