import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import type { ApiClient, Packs } from '@skep/contract';
import { MAX_UPLOAD_PART_BYTES } from '@skep/contract/api/upload-parts';
import { toBase64, toHex } from '@skep/p2p-core/bytes';
import type { Host } from '@skep/p2p-core/host';

/** The path of a file, or its content in parts of at most `MAX_UPLOAD_PART_BYTES`. */
type Source = string | readonly Uint8Array[];

/** Sends a file to a control API. Resolves with the source for `importTorrent`. */
export async function uploadFile(host: Host, api: ApiClient, file: Source, onPart: (sent: number) => void) {
  const isPath = typeof file === 'string';
  const params = { upload: toHex(host.random.bytes(8)) };
  let offset = 0;
  for await (const part of isPath ? createReadStream(file, { highWaterMark: MAX_UPLOAD_PART_BYTES }) : file) {
    const body = { name: isPath ? basename(file) : 'parts', offset, data: toBase64(part) };
    offset = (await api.uploadPart({ params, body, timeoutMs: 300_000 })).lengthBytes;
    onPart(offset);
  }
  return { kind: 'upload', ...params } as const;
}

/** The packs of this process, by their SHA-256. All runs of a command get them, even if a file changes meanwhile. */
export const packed = new Map<string, Uint8Array[]>();

/** Uploads those of the packs from `packFiles` that the control API lacks. */
export async function sendPacks(host: Host, api: ApiClient, packs: Packs = {}, signal?: AbortSignal) {
  for (const { id } of Object.values(packs)) {
    const call = { params: { pack: id }, timeoutMs: 300_000 };
    if ((await api.storePack({ ...call, body: {} })).isStored) continue;
    const { upload } = await uploadFile(host, api, packed.get(id)!, () => signal?.throwIfAborted());
    await api.storePack({ ...call, body: { upload } });
  }
}
