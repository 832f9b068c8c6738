/**
 * A local program can fill the disk that also holds the state folder. Stopping its cluster needs room there, because the control API
 * records each step. So a file keeps some room free for `skep down`.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const RESERVE_BYTES = 4 * 2 ** 20;

export const reserveFile = (directory: string): string => join(directory, 'reserved-space');

function isNearlyFull(directory: string): boolean {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize < 2 * RESERVE_BYTES;
}

/** Writes random bytes, because a file system may compress zeros. */
export function keepReserve(directory: string): void {
  if (existsSync(reserveFile(directory)) || isNearlyFull(directory)) return;
  writeFileSync(reserveFile(directory), randomBytes(RESERVE_BYTES), { mode: 0o600 });
}

export function freeReserveIfFull(directory: string): void {
  if (isNearlyFull(directory)) rmSync(reserveFile(directory), { force: true });
}
