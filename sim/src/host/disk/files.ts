/** Implements `Files` on a simulated disk. Intended for small files that are read whole. */
import {
  type FileEntry,
  type FileLock,
  type FileStat,
  type Files,
  HostError,
  type NameRules,
  type RandomStream,
} from '@skep/host';
import type { SimProcess } from '../sim-process.ts';
import type { Access, SimDisk } from './disk.ts';
import { notFound } from './disk.ts';
import { DiskFile } from './disk-tree.ts';
import { RealExtent } from './extent.ts';

const noData: Access = { lengthBytes: 0 };

export class SimFiles implements Files {
  readonly #process: SimProcess;
  readonly #disk: SimDisk;

  constructor(process: SimProcess, disk: SimDisk) {
    this.#process = process;
    this.#disk = disk;
  }

  read(path: string, maxBytes: number): Promise<Uint8Array> {
    const node = this.#disk.tree.find(path);
    const file = node?.kind === 'file' ? node : undefined;
    const lengthBytes = Math.min(file?.data.length ?? 0, maxBytes);
    return this.#do({ lengthBytes, file }, () => {
      const { data } = this.#fileAt(path);
      if (data.length > maxBytes)
        throw new HostError(
          'too-large',
          `${path} has ${data.length} bytes, more than the ${maxBytes} allowed.`,
        );
      return data.read(0, data.length).bytes().slice();
    });
  }

  writeAtomic(path: string, bytes: Uint8Array): Promise<void> {
    const content = RealExtent.of(bytes.slice());
    return this.#do({ lengthBytes: content.length }, () => {
      const old = this.#disk.tree.find(path);
      this.#disk.tree.makeDirectory(`${path}/..`, this.#disk.wallTime());
      this.#disk.requireSpace(content.length - (old?.kind === 'file' ? old.data.storedBytes : 0));
      this.#disk.tree.put(path, this.#syncedFile(content));
    });
  }

  append(path: string, bytes: Uint8Array): Promise<void> {
    const content = RealExtent.of(bytes.slice());
    const node = this.#disk.tree.find(path);
    const file = node?.kind === 'file' ? node : undefined;
    const access: Access = {
      lengthBytes: content.length,
      file,
      offset: file?.data.length ?? 0,
      isTearable: true,
    };
    return this.#do(access, (torn) => {
      const opened = this.#disk.tree.openFile(path, this.#disk.wallTime());
      this.#disk.write(opened, opened.data.length, content, torn);
    });
  }

  createExclusive(path: string, bytes: Uint8Array): Promise<void> {
    const content = RealExtent.of(bytes.slice());
    return this.#do({ lengthBytes: content.length }, () => {
      if (this.#disk.tree.find(path) !== undefined)
        throw new HostError('exists', `${path} already exists. Remove it or choose another name.`);
      this.#disk.requireSpace(content.length);
      this.#disk.tree.put(path, this.#syncedFile(content));
    });
  }

  list(path: string): Promise<readonly FileEntry[]> {
    return this.#do(noData, () => {
      const node = this.#disk.tree.find(path);
      if (node === undefined) throw notFound(path);
      if (node.kind === 'file') throw new HostError('io', `${path} is a file. Specify a directory.`);
      return Array.from(node.entries, ([name, { kind }]) => ({ name, kind })).sort((a, b) =>
        a.name < b.name ? -1 : 1,
      );
    });
  }

  stat(path: string): Promise<FileStat | undefined> {
    return this.#do(noData, () => {
      const node = this.#disk.tree.find(path);
      if (node === undefined) return undefined;
      const { kind, modifiedMs } = node;
      if (node.kind === 'directory')
        return { kind, sizeBytes: 0, modifiedMs, isExecutable: false, identity: '' };
      const { data, isExecutable, inode, changes } = node;
      return { kind, sizeBytes: data.length, modifiedMs, isExecutable, identity: `${inode}:${changes}` };
    });
  }

  readLink(path: string): Promise<string> {
    return this.#do(noData, () => {
      const node = this.#disk.tree.findEntry(path);
      if (node === undefined) throw notFound(path);
      if (node.kind !== 'link') throw new HostError('io', `${path} is not a symbolic link. Check the path.`);
      return node.target;
    });
  }

  makeDirectory(path: string): Promise<void> {
    return this.#do(noData, () => {
      this.#disk.tree.makeDirectory(path, this.#disk.wallTime());
    });
  }

  remove(path: string): Promise<void> {
    return this.#do(noData, () => this.#disk.tree.remove(path));
  }

  freeBytes(directory: string): Promise<number> {
    return this.#do(noData, () => {
      if (this.#disk.tree.find(directory) === undefined) throw notFound(directory);
      return this.#disk.freeBytes;
    });
  }

  async nameRules(): Promise<NameRules> {
    return 'linux';
  }

  lock(path: string): Promise<FileLock> {
    return this.#do(noData, () => {
      const { locks } = this.#disk;
      if (locks.get(path)?.isDead === false)
        throw new HostError('locked', `Another process has locked ${path}. Wait until it exits.`);
      locks.set(path, this.#process);
      return { release: async () => void locks.delete(path) };
    });
  }

  #fileAt(path: string): DiskFile {
    const node = this.#disk.tree.find(path);
    if (node === undefined) throw notFound(path);
    if (node.kind === 'directory') throw new HostError('io', `${path} is a directory. Specify a file.`);
    return node;
  }

  #syncedFile(content: RealExtent): DiskFile {
    const file = new DiskFile(this.#disk.wallTime());
    file.data.write(0, content);
    file.data.sync();
    return file;
  }

  #do<T>(access: Access, work: (torn?: RandomStream) => T): Promise<T> {
    return this.#disk.run(this.#process, access, work);
  }
}
