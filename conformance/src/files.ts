/** Compares the client's download with the torrent's content. */
import type { Files } from '@skep/host';
import { KIB, type Torrent } from './torrent.ts';

/** More than the content of any case. */
const MAX_FILE_BYTES = 2 ** 21;
/** Decodes each byte as one character. */
const latin1 = new TextDecoder('latin1');

/** Returns the paths of all files below `folder`. The client may rename files at any time, so errors are ignored. */
export async function filesIn(files: Files, folder: string): Promise<string[]> {
  const entries = await files.list(folder).catch(() => []);
  const lists = entries.map(({ name, kind }) =>
    kind === 'directory' ? filesIn(files, `${folder}/${name}`) : [`${folder}/${name}`],
  );
  return (await Promise.all(lists)).flat();
}

/** Whether any file below `folder` contains these bytes. */
export async function contains(files: Files, folder: string, bytes: Uint8Array): Promise<boolean> {
  for (const path of await filesIn(files, folder)) {
    const content = await files.read(path, MAX_FILE_BYTES).catch(() => undefined);
    if (content && latin1.decode(content).includes(latin1.decode(bytes))) return true;
  }
  return false;
}

/**
 * Describes the first file that is missing or wrong. Returns undefined if the download is complete.
 * BEP 3 calls a torrent's name "purely advisory", so a single file or the top folder may have any name.
 */
export async function wrongFile(files: Files, folder: string, torrent: Torrent): Promise<string | undefined> {
  const found = await filesIn(files, folder);
  const shown = (path: string) => `$FOLDER${path.slice(folder.length)}`;
  for (const { path, offset, bytes } of torrent.files) {
    const candidates = found.filter((each) => path === '' || each.endsWith(`/${path}`));
    const contents = await Promise.all(
      candidates.map((each) => files.read(each, bytes.length).catch(() => undefined)),
    );
    if (contents.some((each) => each && Buffer.compare(each, bytes) === 0)) continue;
    if (candidates.length === 0) return `$FOLDER has no file ${path || torrent.name}.`;
    const closest = Math.max(
      0,
      candidates.findIndex((each) => each.endsWith(`/${torrent.name}`) || each.endsWith('.part')),
    );
    const [name, content] = [shown(candidates[closest]!), contents[closest]];
    if (content?.length !== bytes.length) {
      const stat = await files.stat(candidates[closest]!);
      return `${name} has ${stat?.sizeBytes ?? 0} bytes instead of ${bytes.length}.`;
    }
    // Cases call this many times per second, so skip equal blocks with the fast native comparison.
    let at = 0;
    while (Buffer.compare(bytes.subarray(at, at + KIB), content.subarray(at, at + KIB)) === 0) at += KIB;
    while (bytes[at] === content[at]) at++;
    return `${name} is wrong from byte ${at} on, in piece ${Math.floor((offset + at) / torrent.pieceLength)}.`;
  }
  return undefined;
}
