/** Builds a small tar archive, the format that Docker requires for copying files into a container. */
import { packTar, type TarEntry } from 'modern-tar';

export interface ArchiveEntry {
  /** Relative path with '/' separators. Directory paths end in '/'. */
  readonly path: string;
  readonly mode: number;
  readonly userId: number;
  /** File content. Omit it for directories. */
  readonly text?: string;
}

export function archiveOf(entries: readonly ArchiveEntry[]): Promise<Uint8Array> {
  return packTar(entries.map(tarEntryOf));
}

function tarEntryOf({ path, mode, userId, text = '' }: ArchiveEntry): TarEntry {
  const body = new TextEncoder().encode(text);
  const type = path.endsWith('/') ? 'directory' : 'file';
  return {
    header: { name: path, size: body.length, mode, uid: userId, gid: userId, type, mtime: new Date(0) },
    body,
  };
}
