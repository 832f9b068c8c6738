/** Reads the URLs of trackers and web seeds in torrents and magnet links. */
import { decodeFileName, encodeFileName, toHex } from '@skep/host/bytes';

/** Common web servers accept no longer request line. */
const MAX_URL_BYTES = 8192;

/** Linux distributions list hundreds of mirrors. */
export const MAX_WEB_SEEDS = 1_000;

/** Percent-encodes bytes that are not UTF-8. Returns undefined if that gives no URL, or if it is too long. */
export function decodeTrackerUrl(bytes: Uint8Array | undefined): string | undefined {
  if (bytes === undefined || bytes.length > MAX_URL_BYTES) return undefined;
  const text = decodeFileName(bytes).trim();
  if (text.isWellFormed()) return text;
  const url = text.replace(/\p{Cs}/gu, (byte) => `%${toHex(encodeFileName(byte)).toUpperCase()}`);
  return URL.canParse(url) ? url : undefined;
}
