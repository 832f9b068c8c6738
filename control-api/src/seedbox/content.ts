/** Reads a torrent's files for other uses than BitTorrent. Every piece is verified as it is read. */

import { type Host, HostError } from '@skep/host';
import { equalBytes } from '@skep/host/bytes';
import { digestOfPiece, pieceHashAt, type TorrentFile, type TorrentInfo } from '@skep/p2p-core/metainfo';
import { partsFolderOf } from '@skep/p2p-core/torrent';

export interface StoredContent {
  readonly contentRoot: string;
  /** Lists the files as they are on disk. */
  readonly info: TorrentInfo;
}

/** Lists the user's files with their indexes. Leaves out padding, and the part files of a selection. */
export function offeredFiles({ info }: StoredContent): [index: number, file: TorrentFile][] {
  const parts = `${partsFolderOf(info)}/`;
  return [...info.files.entries()].filter(([, { isPadding, path }]) => !isPadding && !path.startsWith(parts));
}

/** The last verified piece, if the next file needs it too. Otherwise each of many small files would read all the others. */
let sharedPiece: { readonly digest: Uint8Array; readonly bytes: Uint8Array } | undefined;

/** Yields the bytes of the file with this index. Throws HostError if they are missing or have changed. */
async function* readVerified(host: Host, { contentRoot, info }: StoredContent, index: number) {
  const { files, pieceLength } = info;
  let offset = files.slice(0, index).reduce((sum, file) => sum + file.length, 0);
  const end = offset + files[index]!.length;
  const content = await host.payload.openContent({ root: contentRoot, files, readOnly: true });
  try {
    while (offset < end) {
      const piece = Math.floor(offset / pieceLength);
      const start = piece * pieceLength;
      const { algorithm, digest, length } = pieceHashAt(info, piece);
      const isShared = offset > start && sharedPiece !== undefined && equalBytes(sharedPiece.digest, digest);
      const bytes = isShared ? sharedPiece!.bytes : await content.read(start, length);
      if (!isShared && !equalBytes(digestOfPiece(host.compute, algorithm, bytes), digest))
        throw new HostError('damaged', `${files[index]!.path} differs from the torrent`);
      sharedPiece = start + length > end ? { digest, bytes } : undefined;
      yield bytes.subarray(offset - start, end - start);
      offset = start + pieceLength;
    }
  } finally {
    await content.close();
  }
}

/** Rejects with HostError if the first piece is bad. A later bad piece aborts the response. */
export async function fileResponse(host: Host, stored: StoredContent, index: number): Promise<Response> {
  for await (const _ of readVerified(host, stored, index)) break;
  const { path, length } = stored.info.files[index]!;
  const name = encodeURIComponent(path.slice(path.lastIndexOf('/') + 1).toWellFormed()).replace(
    /['()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  );
  const chunks = readVerified(host, stored, index);
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { value } = await chunks.next();
        if (value === undefined) controller.close();
        else controller.enqueue(value);
      },
      cancel: async () => void (await chunks.return()),
    },
    // Open no file before the first read, because a HEAD request neither reads nor cancels the body.
    { highWaterMark: 0 },
  );
  return new Response(body, {
    headers: {
      'content-type': 'application/octet-stream',
      'content-length': String(length),
      'content-disposition': `attachment; filename*=UTF-8''${name}`,
    },
  });
}

/** Copies a single-file torrent into `folder`. Rejects with HostError `exists` instead of overwriting. */
export async function copyContent(host: Host, stored: StoredContent, folder: string): Promise<void> {
  const path = `${folder}/${stored.info.name}`;
  await host.files.makeDirectory(folder);
  await host.files.createExclusive(path, new Uint8Array());
  try {
    for await (const bytes of readVerified(host, stored, 0)) await host.files.append(path, bytes);
    // The caller deletes the original next, so the copy must be on the disk.
    const copy = await host.payload.openContent({ root: folder, files: stored.info.files });
    await copy.sync([0]).finally(() => copy.close());
  } catch (error) {
    await host.files.remove(path);
    throw error;
  }
}
