/** Identifies files independently of their paths. */
import type { BigIntStats } from 'node:fs';
import { dirname } from 'node:path';
import * as fs from './fs.ts';

/** `statfs` types of file systems whose inode numbers can change while a file exists. */
const renumbering: ReadonlySet<number> = new Set([
  0x65735546, // FUSE, as sshfs and rclone use it
  0x4d44, // FAT
  0x2011bab0, // exFAT
  0x517b, // SMB
  0xfe534d42, // SMB 2
  0xff534d42, // CIFS
]);

/** In-memory file systems. Writes through a memory mapping do not update their file timestamps. */
const inMemory: ReadonlySet<number> = new Set([
  0x01021994, // tmpfs
  0x858458f6, // ramfs
]);

/** File systems that never wait for a network or for another program. */
const local: ReadonlySet<number> = new Set([
  ...inMemory,
  0xef53, // ext2, ext3 and ext4
  0x58465342, // XFS
  0x9123683e, // Btrfs
  0xf2f52010, // F2FS
  0x794c7630, // OverlayFS
]);

/** Cache of file system types by device number. The type is 0 on platforms other than Linux. */
const types = new Map<bigint, number>();

async function typeOf(device: bigint, path: string): Promise<number> {
  let type = types.get(device);
  if (type === undefined) {
    type = process.platform === 'linux' ? (await fs.statfs(path)).type >>> 0 : 0;
    types.set(device, type);
  }
  return type;
}

/**
 * Returns a stable file ID, or an empty string if the file system has no stable inodes. The ID includes the
 * birth time because inode numbers are reused. `path` is any path on the file's device.
 */
export async function fileId({ dev, ino, birthtimeNs }: BigIntStats, path: string): Promise<string> {
  return renumbering.has(await typeOf(dev, path)) ? '' : `${ino}.${birthtimeNs}`;
}

/** Uses the nearest existing parent if `path` is missing. Never rejects. Always false except on Linux. */
export async function isOnLocalDisk(path: string): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  return fs.statfs(path).then(
    ({ type }) => local.has(type >>> 0),
    ({ code }) => code === 'ENOENT' && dirname(path) !== path && isOnLocalDisk(dirname(path)),
  );
}

/** See `FileStat.hidesWrites`. `path` is any path on the file's device. */
export async function hidesWrites({ dev }: BigIntStats, path: string): Promise<boolean> {
  return inMemory.has(await typeOf(dev, path));
}
