/**
 * Wrappers for node:fs/promises that support file names with invalid UTF-8. Node would corrupt such names, so
 * the wrappers pass them as bytes and decode results with `decodeFileName`.
 */
import {
  type BigIntStats,
  constants,
  fstatSync,
  lstatSync,
  type Mode,
  type PathLike,
  type Stats,
  type StatsFs,
} from 'node:fs';
import * as fs from 'node:fs/promises';
import { decodeFileName, encodeFileName } from '../../bytes.ts';

export interface DirectoryEntry {
  readonly name: string;
  isFile(): boolean;
  isDirectory(): boolean;
  isSymbolicLink(): boolean;
}

/** Converts a path for use with node:fs. */
export function nativePath(path: string): PathLike {
  return path.isWellFormed() ? path : Buffer.from(encodeFileName(path));
}

export function open(path: string, flags: string | number, mode?: Mode): Promise<fs.FileHandle> {
  return fs.open(nativePath(path), flags, mode);
}

export function appendFile(path: string, bytes: Uint8Array): Promise<void> {
  return fs.appendFile(nativePath(path), bytes);
}

/** Uses copy-on-write if the file system supports it. */
export function copyFile(from: string, to: string): Promise<void> {
  return fs.copyFile(nativePath(from), nativePath(to), constants.COPYFILE_FICLONE);
}

export function rename(from: string, to: string): Promise<void> {
  return fs.rename(nativePath(from), nativePath(to));
}

export function link(existing: string, path: string): Promise<void> {
  return fs.link(nativePath(existing), nativePath(path));
}

export function symlink(target: string, path: string): Promise<void> {
  return fs.symlink(nativePath(target), nativePath(path));
}

export async function readlink(path: string): Promise<string> {
  return decodeFileName(await fs.readlink(nativePath(path), { encoding: 'buffer' }));
}

export async function realpath(path: string): Promise<string> {
  return decodeFileName(await fs.realpath(nativePath(path), { encoding: 'buffer' }));
}

export async function readdir(path: string): Promise<DirectoryEntry[]> {
  const entries = await fs.readdir(nativePath(path), { withFileTypes: true, encoding: 'buffer' });
  return entries.map((entry) => ({
    name: decodeFileName(entry.name),
    isFile: () => entry.isFile(),
    isDirectory: () => entry.isDirectory(),
    isSymbolicLink: () => entry.isSymbolicLink(),
  }));
}

export function stat(path: string): Promise<Stats> {
  return fs.stat(nativePath(path));
}

export function lstat(path: string): Promise<Stats> {
  return fs.lstat(nativePath(path));
}

/** Like `stat`, with nanosecond timestamps. */
export function exactStat(path: string): Promise<BigIntStats> {
  return fs.stat(nativePath(path), { bigint: true });
}

/** Returns undefined for a missing path, because an error costs several times as much as the call. */
export function exactLstatSync(path: string): BigIntStats | undefined {
  return lstatSync(nativePath(path), { bigint: true, throwIfNoEntry: false });
}

/** Synchronous because the metadata of an open file is cached, so an asynchronous call would cost more. */
export function exactFstat(fd: number): BigIntStats {
  return fstatSync(fd, { bigint: true });
}

export function statfs(path: string): Promise<StatsFs> {
  return fs.statfs(nativePath(path));
}

export function mkdir(path: string): Promise<void> {
  return fs.mkdir(nativePath(path));
}

/** Ignores a missing path. */
export function rm(path: string, options: { readonly recursive?: boolean } = {}): Promise<void> {
  return fs.rm(nativePath(path), { ...options, force: true });
}
