import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import type { ApiClient, Packs } from '@skep/contract';
import { MAX_UPLOAD_PART_BYTES } from '@skep/contract/api/upload-parts';
import type { Host } from '@skep/host';
import { toBase64, toHex } from '@skep/host/bytes';
import type { Context } from '../basics/context.ts';
import { transferNotes } from './transfer-notes.ts';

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
export async function sendPacks(context: Context, api: ApiClient, packs: Packs = {}) {
  for (const { id } of Object.values(packs)) await sendPack(context, api, id);
}

/** Uploads one pack of `packed`, unless the control API has it. */
export async function sendPack({ host, output, interrupts }: Context, api: ApiClient, id: string) {
  // After the last byte, the control API still has to check and store the pack.
  const call = { timeoutMs: 300_000, signal: interrupts.signal };
  const { isStored } = await api.hasPack({ ...call, params: { pack: id } });
  if (isStored) return;
  const body = packed.get(id)!;
  const onProgress = transferNotes(
    host.clock,
    (text) => output.note(text),
    'Uploading the files',
    body.length,
  );
  await api.storePack({ ...call, body, onProgress });
}
