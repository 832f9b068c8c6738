/** A copy is exact and complete, or it changes nothing. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tarArchives } from './archives.ts';
import { localPrograms } from './local-programs.ts';
import type { Programs } from './programs.ts';

describe.each(['GNU', 'BusyBox'])(
  'with the tools of %s',
  { tags: ['needs-gnu-tar', 'needs-busybox'] },
  (tools) => {
    function openNode({ hasVolume = false } = {}) {
      const root = mkdtempSync(join(tmpdir(), 'skep-archives-'));
      onTestFinished(() => rmSync(root, { recursive: true }));
      const shell = (script: string) => execFileSync('sh', ['-ec', script], { cwd: root });
      shell('mkdir bin data new; touch data/old1 data/old2 new/new1 new/new2');
      if (tools === 'BusyBox')
        shell('for name in tar find du stat sync; do ln -s "$(which busybox)" bin/$name; done');
      const volumes = hasVolume ? join(root, 'skep-volumes') : '';
      if (hasVolume)
        shell(
          'mkdir -p skep-volumes/a new/skep-volumes/a; touch skep-volumes/a/old3 new/skep-volumes/a/new3',
        );
      const local = localPrograms();
      const programs: Programs = {
        ...local,
        start: (spec) => local.start({ ...spec, env: { PATH: `${root}/bin:$PATH`, SKEP_VOLUMES: volumes } }),
      };
      const place = { directory: join(root, 'data'), path: '.' };
      const newAgent = () => tarArchives(root, false);
      const restore = (through = programs, archive = shell('tar -C new -cf - .'), path = '.') =>
        newAgent().unpack(through, { ...place, path, name: '.', id: '1', replaces: true }, async () =>
          Readable.from([archive]),
        );
      /** Resolves with the announced size. */
      async function backUp(path: string, onChunk = () => {}) {
        let announced = 0;
        await newAgent().pack(programs, { ...place, path }, async (archive, bytes) => {
          announced = bytes;
          for await (const _ of archive) onChunk();
        });
        return announced;
      }
      const files = () =>
        shell(`(ls -A data${hasVolume ? '; ls -A skep-volumes/a' : ''}) | xargs`)
          .toString()
          .trim();
      return { root, shell, programs, place, newAgent, restore, backUp, files };
    }

    it('has all old or all new files, whenever the machine dies, also in a VOLUME', async () => {
      const found = new Set<string>();
      for (let moves = 0; !found.has('new1 new2 new3') && moves < 20; moves++) {
        const { root, shell, programs, place, newAgent, restore, files } = openNode({ hasVolume: true });
        // This `mv` moves one entry at a time, and kills the script after some of them.
        shell(`echo ${moves} >left; cat >bin/mv <<'END'
#!/bin/bash
for entry in "\${@:1:$#-1}"; do
  left=$(<${root}/left); [ $left != 0 ] || kill -9 0; echo $((left - 1)) >${root}/left
  /bin/mv "$entry" "\${@: -1}"
done
END
chmod +x bin/mv`);
        let starts = 0;
        const dying: Programs = {
          ...programs,
          start: (spec) => (++starts > 2 ? Promise.reject(new Error('dead')) : programs.start(spec)),
        };
        await restore(dying).catch(() => undefined);
        shell('rm bin/mv');
        await newAgent().whenSettled(programs, place, async () => found.add(files()));
      }
      expect([...found]).toEqual(['old1 old2 old3', 'new1 new2 new3']);
    });

    it('leaves nothing behind when a folder gets a new name', async () => {
      const { programs, restore, files } = openNode();
      await restore(programs, undefined, 'fresh');
      expect(files()).toBe('fresh old1 old2');
    });

    it('refuses an archive that ends between two files', async () => {
      const { shell, programs, restore, files } = openNode();
      await expect(restore(programs, shell('tar -C new -cf - .').subarray(0, 1_024))).rejects.toThrow(
        'incomplete',
      );
      expect(files()).toBe('old1 old2');
    });

    it('sends a file with any name, but no named pipe and no file that grows', async () => {
      const { root, shell, backUp } = openNode();
      shell(String.raw`truncate -s 5M 'data/a\tb'; mkfifo data/pipe`);
      expect(await backUp(String.raw`a\tb`)).toBe(5 * 2 ** 20 + 512);
      await expect(backUp('.')).rejects.toThrow(/pipe is not a file/);
      const grow = () => appendFileSync(join(root, String.raw`data/a\tb`), 'x');
      await expect(backUp(String.raw`a\tb`, grow)).rejects.toThrow('changed during the copy');
    });
  },
);
