/** Prepares the file or folder that the demo shares: creates its torrent and computes its SHA-256. */
import { constants, copyFileSync, mkdtempSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { createMetainfo } from '@skep/p2p-core/metainfo';
import { requireSpace } from '../../basics/disk.ts';
import { notFoundError } from '../../basics/failure.ts';
import type { DemoContent } from '../../runners/interface/demo-stage.ts';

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

/** Resolves symbolic links, which a Host does not follow. Throws `CliError` if the path does not exist. */
export function requireContent(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    throw notFoundError(`There is no file or folder ${path}.`);
  }
}
