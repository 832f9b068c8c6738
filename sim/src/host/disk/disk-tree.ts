/**
 * The directory tree of a simulated disk. The `nowMs` parameters set the modification time of new entries.
 */

import { HostError, type RandomStream } from '@skep/host';
import { SparseFile } from './sparse-file.ts';

export class DiskFile {
  readonly kind = 'file' as const;
  readonly data = new SparseFile();
  modifiedMs: number;
  /** Unique on the disk. Assigned when the file is added to a directory. */
  inode = 0;
  /** Number of writes and resizes. */
  changes = 0;
  isExecutable = false;
  /** Becomes false permanently when the file is removed or replaced. */
  isLinked = true;

  constructor(modifiedMs: number) {
    this.modifiedMs = modifiedMs;
  }
}

export class DiskDirectory {
  readonly kind = 'directory' as const;
  readonly entries = new Map<string, DiskNode>();
  readonly modifiedMs: number;
  isLinked = true;

  constructor(modifiedMs: number) {
    this.modifiedMs = modifiedMs;
  }
}

/** A symbolic link. */
export class DiskLink {
  readonly kind = 'link' as const;
  /** Relative to the directory of the link. */
  readonly target: string;
  isLinked = true;

  constructor(target: string) {
    this.target = target;
  }
}

export type DiskNode = DiskFile | DiskDirectory | DiskLink;

/** The same limit as on Linux. */
const MAX_LINKS_FOLLOWED = 40;

export class DiskTree {
  /** Total size of all files, excluding holes. */
  usedBytes = 0;
  readonly #root = new DiskDirectory(0);
  #lastInode = 0;

  /** Looks up a path and follows symbolic links. */
  find(path: string): DiskFile | DiskDirectory | undefined {
    let parts = partsOf(path);
    for (let followed = 0; followed <= MAX_LINKS_FOLLOWED; followed++) {
      const found = this.#walk(parts);
      if (!Array.isArray(found)) return found;
      parts = found;
    }
    return undefined;
  }

  /** Like `find`, but does not follow a link in the last path component. */
  findEntry(path: string): DiskNode | undefined {
    const parts = partsOf(path);
    const name = parts.pop();
    const parent = this.find(parts.join('/'));
    return name === undefined || parent?.kind !== 'directory' ? parent : parent.entries.get(name);
  }

  /** Walks the path components. At the first link, stops and returns a new path with that link expanded. */
  #walk(parts: readonly string[]): DiskFile | DiskDirectory | undefined | string[] {
    let node: DiskFile | DiskDirectory = this.#root;
    for (const [index, name] of parts.entries()) {
      const next: DiskNode | undefined = node.kind === 'directory' ? node.entries.get(name) : undefined;
      if (next === undefined) return undefined;
      if (next.kind === 'link')
        return partsOf([...parts.slice(0, index), next.target, ...parts.slice(index + 1)].join('/'));
      node = next;
    }
    return node;
  }

  /** Returns the directory, creating it and its parents if needed. Throws `io` if a component is a file. */
  makeDirectory(path: string, nowMs: number): DiskDirectory {
    let directory = this.#root;
    const parts = partsOf(path);
    for (const [index, name] of parts.entries()) {
      let next = directory.entries.get(name);
      if (next?.kind === 'link') next = this.find(parts.slice(0, index + 1).join('/'));
      if (next === undefined) {
        next = new DiskDirectory(nowMs);
        directory.entries.set(name, next);
      }
      if (next.kind !== 'directory')
        throw new HostError(
          'io',
          `Cannot create the directory ${path} because ${name} is a file. Choose another path.`,
        );
      directory = next;
    }
    return directory;
  }

  /** Returns the file, creating it if needed. The parent directory must exist. */
  openFile(path: string, nowMs: number): DiskFile {
    const existing = this.find(path);
    if (existing?.kind === 'file') return existing;
    if (existing !== undefined) throw new HostError('io', `${path} is a directory. Specify a file.`);
    const file = new DiskFile(nowMs);
    this.put(path, file);
    return file;
  }

  /** Creates a symbolic link unless an identical one exists. The parent directory must exist. */
  makeLink(path: string, target: string): void {
    const parts = partsOf(path);
    const name = parts.pop();
    const parent = this.find(parts.join('/'));
    if (name === undefined || parent?.kind !== 'directory')
      throw new HostError('not-found', `The parent directory of ${path} does not exist. Create it first.`);
    const existing = parent.entries.get(name);
    if (existing === undefined) parent.entries.set(name, new DiskLink(target));
    else if (existing.kind !== 'link' || existing.target !== target)
      throw new HostError('exists', `${path} already exists. Remove it before creating the link.`);
  }

  /** Adds a file at a path, replacing any existing file. */
  put(path: string, file: DiskFile): void {
    const parts = partsOf(path);
    const name = parts.pop();
    const parent = this.find(parts.join('/'));
    if (parent === undefined)
      throw new HostError('not-found', `The parent directory of ${path} does not exist. Create it first.`);
    if (name === undefined || parent.kind !== 'directory' || parent.entries.get(name)?.kind === 'directory')
      throw new HostError(
        'io',
        `Cannot create the file ${path}: it is a directory, or its parent is a file.`,
      );
    this.#forget(parent.entries.get(name));
    parent.entries.set(name, file);
    file.inode = ++this.#lastInode;
    this.usedBytes += file.data.storedBytes;
  }

  /** Removes a file or directory recursively. Does nothing if the path does not exist. */
  remove(path: string): void {
    const parts = partsOf(path);
    const name = parts.pop();
    const parent = this.find(parts.join('/'));
    if (name === undefined || parent?.kind !== 'directory') return;
    this.#forget(parent.entries.get(name));
    parent.entries.delete(name);
  }

  clear(): void {
    for (const name of [...this.#root.entries.keys()]) this.remove(name);
  }

  loseUnsynced(lossRate: number, random: RandomStream): void {
    for (const node of nodesBelow(this.#root)) {
      if (node.kind !== 'file') continue;
      this.usedBytes -= node.data.storedBytes;
      node.data.loseUnsynced(lossRate, random);
      this.usedBytes += node.data.storedBytes;
    }
  }

  #forget(node: DiskNode | undefined): void {
    if (node === undefined) return;
    for (const gone of nodesBelow(node)) {
      gone.isLinked = false;
      if (gone.kind === 'file') this.usedBytes -= gone.data.storedBytes;
    }
  }
}

/** Splits a path into components and resolves `.` and `..`, without going above the root. */
function partsOf(path: string): string[] {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts;
}

function* nodesBelow(node: DiskNode): Generator<DiskNode> {
  const pending: DiskNode[] = [node];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    yield next;
    if (next.kind === 'directory') pending.push(...next.entries.values());
  }
}
