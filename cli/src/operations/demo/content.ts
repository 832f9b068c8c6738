/** Prepares the file or folder that the demo shares: creates its torrent and computes its SHA-256. */
import { constants, copyFileSync, mkdtempSync, realpathSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { toHex } from '@skep/p2p-core/bytes';
import type { Host } from '@skep/p2p-core/host';
import { createMetainfo, type Metainfo } from '@skep/p2p-core/metainfo';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError } from '../../basics/failure.ts';
import { formatBytes } from '../../basics/terminal/format.ts';

export interface DemoContent {
  readonly metainfo: Metainfo;
  /** Parent directory of the file or folder. */
  readonly contentRoot: string;
  /** Hex digest of all files, concatenated in torrent order. */
  readonly sha256: string;
}

/**
 * Returns the path of the default content, which exists until this process exits. It is a copy of the Node
 * executable, whose own name would read as a node of the cluster: "5 copies of node".
 */
export function sampleFile(): string {
  const directory = mkdtempSync(join(tmpdir(), 'skep-sample-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  requireSpace(directory, statSync(process.execPath).size);
  const path = join(directory, 'sample.bin');
  copyFileSync(process.execPath, path, constants.COPYFILE_FICLONE);
  return path;
}

/** Rejects with `MetainfoError` or `HostError` if the content is empty, or changes while it is read. */
export async function readContent(host: Host, path: string, signal: AbortSignal): Promise<DemoContent> {
  const realPath = requireContent(path);
  const metainfo = await createMetainfo(host, realPath, { createdBy: 'Skep', signal });
  const contentRoot = dirname(realPath);
  const { files, length } = metainfo.info;
  const content = await host.payload.openContent({ root: contentRoot, files, readOnly: true });
  try {
    const sha256 = toHex(await content.hashRange(0, length, 'sha256'));
    return { metainfo, contentRoot, sha256 };
  } finally {
    await content.close();
  }
}

/** Throws `CliError` unless the path is world-readable. Nodes in containers run as another user. */
export function requireReadable(path: string): void {
  const { mode } = statSync(path);
  if ((mode & 0o004) !== 0) return;
  throw new CliError(
    'permission',
    exitCodes.machine,
    `Nodes in containers cannot read ${path}. Make it readable with \`chmod o+r\`.`,
  );
}

/** Resolves symbolic links, which a Host does not follow. Throws `CliError` if the path does not exist. */
export function requireContent(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    throw notFoundError(`There is no file or folder ${path}.`);
  }
}

/** Throws `CliError` if the disk has too little free space for the downloads. */
export function requireSpace(directory: string, neededBytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  const freeBytes = bavail * bsize;
  if (freeBytes >= neededBytes) return;
  throw new CliError(
    'disk-full',
    exitCodes.machine,
    `The downloads need ${formatBytes(neededBytes)} in ${directory}, but only ${formatBytes(freeBytes)} is free. ` +
      'Free some space, use smaller content or fewer peers, or set TMPDIR to a larger disk.',
  );
}
