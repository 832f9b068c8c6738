import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import type { ApiClient, Packs } from '@skep/contract';
import { MAX_UPLOAD_PART_BYTES } from '@skep/contract/api/upload-parts';
import type { Host } from '@skep/host';
import { toBase64, toHex } from '@skep/host/bytes';

/** Sends a file to a control API. Resolves with the source for `importTorrent`. */
export async function uploadFile(host: Host, api: ApiClient, file: string, onPart: (sent: number) => void) {
  const params = { upload: toHex(host.random.bytes(8)) };
  let offset = 0;
  for await (const part of createReadStream(file, { highWaterMark: MAX_UPLOAD_PART_BYTES })) {
    const body = { name: basename(file), offset, data: toBase64(part) };
    offset = (await api.uploadPart({ params, body, timeoutMs: 300_000 })).lengthBytes;
    onPart(offset);
  }
  return { kind: 'upload', ...params } as const;
}

/** The packs of this process, by their SHA-256. All runs of a command get them, even if a file changes meanwhile. */
export const packed = new Map<string, Uint8Array<ArrayBuffer>>();

/** Uploads those of the packs from `packFiles` that the control API lacks. */
export async function sendPacks(api: ApiClient, packs: Packs = {}, signal?: AbortSignal) {
  for (const { id } of Object.values(packs)) await sendPack(api, id, signal);
}

/** Uploads one pack of `packed`, unless the control API has it. */
export async function sendPack(api: ApiClient, id: string, signal?: AbortSignal) {
  const call = { timeoutMs: 300_000, signal };
  const { isStored } = await api.hasPack({ ...call, params: { pack: id } });
  if (!isStored) await api.storePack({ ...call, body: packed.get(id)! });
}
