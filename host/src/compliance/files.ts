/** Compliance tests for Files. */
import { describe, expect } from 'vitest';
import { codeOf, pattern } from './probe.ts';
import type { WorldTest } from './world.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (content: Uint8Array): string => new TextDecoder().decode(content);

export function describeFiles(test: WorldTest): void {
  describe('Files', () => {
    test('writeAtomic creates parent directories, replaces the file and cleans up', async (world) => {
      const { host, scratch } = world.machines[0];
      const path = `${scratch}/a/b/state`;
      await host.files.writeAtomic(path, pattern(100_000));
      await host.files.writeAtomic(path, bytes('new'));
      expect(text(await host.files.read(path, 10))).toBe('new');
      expect(await host.files.list(`${scratch}/a/b`)).toEqual([{ name: 'state', kind: 'file' }]);
    });

    test('writeAtomic calls on one path take effect in call order', async (world) => {
      const { host, scratch } = world.machines[0];
      const path = `${scratch}/state`;
      await Promise.all(
        Array.from({ length: 20 }, (_, turn) =>
          host.files.writeAtomic(path, bytes(`turn ${turn} ${'x'.repeat((20 - turn) * 5_000)}`)),
        ),
      );
      expect(text((await host.files.read(path, 200_000)).subarray(0, 7))).toBe('turn 19');
      expect(await host.files.list(scratch)).toHaveLength(1);
    });

    test('writeAtomic on a directory fails and leaves no temporary file', async (world) => {
      const { host, scratch } = world.machines[0];
      await host.files.makeDirectory(`${scratch}/taken/inner`);
      expect(await codeOf(host.files.writeAtomic(`${scratch}/taken`, bytes('no')))).not.toBe('no error');
      expect(await host.files.list(scratch)).toEqual([{ name: 'taken', kind: 'directory' }]);
      await host.files.writeAtomic(`${scratch}/after`, bytes('still works'));
    });

    test('append creates the file and preserves call order', async (world) => {
      const { host, scratch } = world.machines[0];
      const path = `${scratch}/log`;
      const lines = Array.from({ length: 50 }, (_, turn) => `${turn} ${'y'.repeat((turn * 997) % 9_000)}\n`);
      await Promise.all(lines.map((line) => host.files.append(path, bytes(line))));
      expect(text(await host.files.read(path, 2 ** 20))).toBe(lines.join(''));
    });

    test('one of two concurrent createExclusive calls fails with "exists"', async (world) => {
      const { host, scratch } = world.machines[0];
      const path = `${scratch}/lock`;
      const codes = await Promise.all(
        ['one', 'two'].map((who) => codeOf(host.files.createExclusive(path, bytes(who)))),
      );
      expect(codes.sort()).toEqual(['exists', 'no error']);
      expect(['one', 'two']).toContain(text(await host.files.read(path, 10)));
    });

    test('read rejects missing files, files above the limit and directories', async (world) => {
      const { host, scratch } = world.machines[0];
      await host.files.writeAtomic(`${scratch}/file`, pattern(100));
      expect(await host.files.read(`${scratch}/file`, 100)).toEqual(pattern(100));
      expect(await codeOf(host.files.read(`${scratch}/file`, 99))).toBe('too-large');
      expect(await codeOf(host.files.read(`${scratch}/none`, 99))).toBe('not-found');
      expect(await codeOf(host.files.read(`${scratch}/file/under`, 99))).toBe('not-found');
      expect(await codeOf(host.files.read(scratch, 99))).toBe('io');
    });

    test('list returns entries sorted by code unit, and stat returns sizes', async (world) => {
      const { host, scratch } = world.machines[0];
      for (const name of ['b', 'a', 'B', 'ä', 'a.b', '10', '9'])
        await host.files.writeAtomic(`${scratch}/${name}`, bytes(name));
      await host.files.makeDirectory(`${scratch}/dir/in`);
      await host.files.makeDirectory(`${scratch}/dir/in`);
      const entries = await host.files.list(scratch);
      expect(entries.map((entry) => entry.name)).toEqual(['10', '9', 'B', 'a', 'a.b', 'b', 'dir', 'ä']);
      expect(entries.find((entry) => entry.name === 'dir')?.kind).toBe('directory');
      expect(await host.files.stat(`${scratch}/a.b`)).toMatchObject({ kind: 'file', sizeBytes: 3 });
      expect(await host.files.stat(`${scratch}/dir`)).toMatchObject({ kind: 'directory' });
      expect((await host.files.stat(`${scratch}/a`))!.modifiedMs).toBeGreaterThan(1_577_836_800_000);
      expect(await host.files.stat(`${scratch}/none`)).toBeUndefined();
      expect(await codeOf(host.files.list(`${scratch}/none`))).toBe('not-found');
    });

    test('the identity of a file is stable until the file is changed or replaced', async (world) => {
      const { host, scratch } = world.machines[0];
      const path = `${scratch}/file`;
      const identity = async () => (await host.files.stat(path))?.identity;
      await host.files.writeAtomic(path, bytes('same length'));
      const first = await identity();
      expect(await identity()).toBe(first);
      await host.files.writeAtomic(path, bytes('SAME LENGTH'));
      const second = await identity();
      expect(second).not.toBe(first);
      const content = await host.payload.openContent({
        root: scratch,
        files: [{ path: 'file', length: 11 }],
      });
      const piece = host.payload.allocatePiece(1);
      // Change the file in place. `storePiece` needs the digest of the piece's one byte, which is unknown in
      // a new buffer. So try all 256 digests; only the matching one causes a write.
      for (let byte = 0; byte < 256; byte++)
        await content.storePiece(piece, 0, 'sha1', host.compute.hash('sha1', Uint8Array.of(byte)));
      expect(await identity()).not.toBe(second);
      piece.release();
      await content.close();
    });

    test('a lock is exclusive until released, even if its path does not exist', async (world) => {
      const { host, scratch } = world.machines[0];
      const lock = await host.files.lock(`${scratch}/none/x`);
      expect(await codeOf(host.files.lock(`${scratch}/none/x`))).toBe('locked');
      await (await host.files.lock(`${scratch}/none/y`)).release();
      await lock.release();
      await (await host.files.lock(`${scratch}/none/x`)).release();
    });

    test('list, readLink and stat support links and executable files', async (world) => {
      const { host, scratch } = world.machines[0];
      const content = await host.payload.openContent({
        root: scratch,
        files: [
          { path: 'set/run', length: 0, isExecutable: true },
          { path: 'set/dir/file', length: 3 },
        ],
        links: [
          { path: 'set/dir/up', target: 'set/run' },
          { path: 'set/here', target: 'set' },
          { path: 'set/through', target: 'set/here/dir' },
        ],
      });
      await content.createFiles();
      await content.createFiles();
      await content.close();
      expect(await host.files.list(`${scratch}/set`)).toEqual([
        { name: 'dir', kind: 'directory' },
        { name: 'here', kind: 'link' },
        { name: 'run', kind: 'file' },
        { name: 'through', kind: 'link' },
      ]);
      expect(await host.files.readLink(`${scratch}/set/dir/up`)).toBe('../run');
      expect(await host.files.readLink(`${scratch}/set/here`)).toBe('.');
      expect(await host.files.readLink(`${scratch}/set/through`)).toBe('here/dir');
      expect(await codeOf(host.files.readLink(`${scratch}/set/run`))).toBe('io');
      expect(await codeOf(host.files.readLink(`${scratch}/set/none`))).toBe('not-found');
      const up = await host.files.stat(`${scratch}/set/dir/up`);
      expect(up).toMatchObject({ kind: 'file', isExecutable: true });
      const through = await host.files.stat(`${scratch}/set/through/file`);
      expect(through).toMatchObject({ kind: 'file', sizeBytes: 3, isExecutable: false });
      await host.files.remove(`${scratch}/set/here`);
      expect(await host.files.stat(`${scratch}/set/run`)).toBeDefined();
    });

    test('Linux name rules preserve every byte of a name', async (world) => {
      const { host, scratch } = world.machines[0];
      const rules = await host.files.nameRules(scratch);
      expect(await host.files.nameRules(`${scratch}/none/yet`)).toBe(rules);
      if (rules !== 'linux') return;
      const names = ['README', 'a\nb', 'a\\b', 'aux.c', 'caf\udce9', 'dot.', 'readme'];
      for (const name of names) await host.files.writeAtomic(`${scratch}/${name}/in ${name}`, bytes(name));
      expect((await host.files.list(scratch)).map(({ name }) => name)).toEqual(names);
      for (const name of names) {
        const root = `${scratch}/${name}`;
        expect(await host.files.read(`${root}/in ${name}`, 100)).toEqual(bytes(name));
        const files = [{ path: `in ${name}`, length: 1 }];
        const content = await host.payload.openContent({ root, files });
        const digest = host.compute.hash('sha1', bytes(name).subarray(0, 1));
        expect(await content.hashRange(0, 1, 'sha1')).toEqual(digest);
        await content.close();
        await host.files.remove(root);
      }
      expect(await host.files.list(scratch)).toEqual([]);
    });

    test('freeBytes reports free space and rejects a missing directory', async (world) => {
      const { host, scratch } = world.machines[0];
      await host.files.makeDirectory(`${scratch}/here`);
      const bytes = await host.files.freeBytes(`${scratch}/here`);
      expect(Number.isSafeInteger(bytes) && bytes > 0).toBe(true);
      expect(await codeOf(host.files.freeBytes(`${scratch}/none`))).toBe('not-found');
    });

    test('remove deletes files and trees and ignores missing paths', async (world) => {
      const { host, scratch } = world.machines[0];
      await host.files.writeAtomic(`${scratch}/tree/a/b`, bytes('deep'));
      await host.files.writeAtomic(`${scratch}/file`, bytes('flat'));
      await host.files.remove(`${scratch}/tree`);
      await host.files.remove(`${scratch}/file`);
      await host.files.remove(`${scratch}/file`);
      expect(await host.files.list(scratch)).toEqual([]);
    });
  });
}
