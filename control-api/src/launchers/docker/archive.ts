/** Builds a small tar archive, the format that Docker requires for copying files into a container. */
import { concatBytes } from '@skep/p2p-core/bytes';
import { pack } from 'tar-stream';

export interface ArchiveEntry {
  /** Relative path with '/' separators. Directory paths end in '/'. */
  readonly path: string;
  readonly mode: number;
  readonly userId: number;
  /** File content. Omit it for directories. */
  readonly text?: string;
}

export async function archiveOf(entries: readonly ArchiveEntry[]): Promise<Uint8Array> {
  const archive = pack();
  for (const { path, mode, userId, text } of entries) {
    const type = path.endsWith('/') ? 'directory' : 'file';
    archive.entry({ name: path, mode, uid: userId, gid: userId, type, mtime: new Date(0) }, text ?? '');
  }
  archive.finalize();
  const chunks: Uint8Array[] = [];
  for await (const chunk of archive) chunks.push(chunk as Uint8Array);
  return concatBytes(chunks);
}
