/** Reads input files, which may also be pipes, as in `skep get <(curl …)`. */
import { createReadStream } from 'node:fs';
import { type Host, HostError } from '@skep/host';

/** Rejects with `HostError` if the file is unreadable or larger than `maxBytes`. */
export async function readInputFile({ files }: Host, path: string, maxBytes: number): Promise<Uint8Array> {
  if ((await files.stat(path))?.kind !== 'other') return files.read(path, maxBytes);
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of createReadStream(path)) {
    length += part.length;
    if (length > maxBytes) throw new HostError('too-large', `${path} is larger than ${maxBytes} bytes`);
    parts.push(part);
  }
  return new Uint8Array(Buffer.concat(parts));
}
