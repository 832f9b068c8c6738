/**
 * Downloads a folder of tiny files from a running seed. The baselines are `cp`, `cp` with a flush of each file as
 * Skep does, and the download of one such file, which is Skep's start.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { killAndWait } from '../../test/interop/clients/client.ts';
import { freePort } from '../../test/setup/free-port.ts';
import { median, printRows, skepProgram, timed } from './measure.ts';

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '3000' },
    rounds: { type: 'string', default: '5' },
    dir: { type: 'string', default: tmpdir() },
    json: { type: 'boolean', default: false },
  },
});
const FILE_BYTES = 1_000;
const FILES_PER_FOLDER = 100;
const directory = mkdtempSync(join(values.dir, 'skep-tiny-'));
const env = { ...process.env, SKEP_STATE: join(directory, 'state') };
const isolated = ['--host', '127.0.0.1', '--no-dht', '--no-lsd', '--json'];
const stops: (() => Promise<void>)[] = [];

/** Seeds a new folder. Returns a function that downloads it, and compares the copy afterwards. */
async function seed(name: string, files: number) {
  const folder = join(directory, name);
  for (let file = 0; file < files; file++) {
    const parent = join(folder, String(Math.floor(file / FILES_PER_FOLDER)));
    mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, String(file)), randomBytes(FILE_BYTES));
  }
  const torrent = `${folder}.torrent`;
  timed(process.execPath, [skepProgram, 'torrent', 'create', folder, '-o', torrent], env);
  const port = String(await freePort());
  const args = [skepProgram, 'seed', folder, '--torrent', torrent, '--port', port, ...isolated];
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'ignore'] });
  stops.push(() => killAndWait(child));
  await once(child.stdout, 'data');
  return (copy: string) => {
    const get = [skepProgram, 'get', torrent, '-o', copy, '--peer', `127.0.0.1:${port}`, ...isolated];
    const time = timed(process.execPath, get, env);
    timed('diff', ['-r', folder, join(copy, name)]);
    return time;
  };
}

try {
  const many = join(directory, 'many');
  const subjects = {
    skep: await seed('many', Number(values.files)),
    'skep, one file': await seed('one', 1),
    cp: (copy: string) => timed('cp', ['-r', many, copy]),
    'cp, flush each': (copy: string) =>
      timed('sh', ['-c', 'cp -r "$0" "$1" && find "$1" -print0 | xargs -0 -P 4 -n 800 sync -d', many, copy]),
  };
  const runs = Array.from({ length: Number(values.rounds) }, () =>
    Object.values(subjects).map((subject) => {
      timed('sync', ['-f', directory]);
      return subject(mkdtempSync(join(directory, 'copy-')));
    }),
  );
  printRows(
    Object.keys(subjects).map((name, at) => ({
      name,
      seconds: median(runs.map((run) => run[at]!.seconds)),
      cpuSeconds: median(runs.map((run) => run[at]!.cpuSeconds)),
    })),
    values.json,
  );
} finally {
  for (const stop of stops) await stop();
  rmSync(directory, { recursive: true });
}
