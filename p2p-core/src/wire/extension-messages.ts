/** The extension handshake (BEP 10), and helpers for the extensions' codecs. Decoders never throw. */
import type { BencodeDict, BencodeValue } from './bencode.ts';
import { decodeBencode, dictOf, encodeBencode, integerOf, textOf } from './bencode.ts';

/** The message in which a peer lists its extensions (BEP 10). */
export interface ExtensionHandshake {
  /** The message id at which the sender receives each extension. The id 0 disables an extension. */
  readonly ids: ReadonlyMap<string, number>;
  readonly client?: string;
  /** Port on which the sender accepts connections. */
  readonly listenPort?: number;
  /** All other entries, which belong to individual extensions. */
  readonly fields: BencodeDict;
  /** Max number of requests that the sender queues. */
  readonly requestQueue?: number;
}

/** Decoding is tolerant because other clients also accept small flaws, such as leading zeros. */
const limits = { maxTokens: 4096, allowTrailing: true, tolerant: true };
const MAX_EXTENSIONS = 255;
const commonKeys = new Set(['m', 'p', 'reqq', 'v']);

/** Returns the bencoded payload of an extension handshake (BEP 10), without the message's header. */
export function encodeExtensionHandshake(handshake: ExtensionHandshake): Uint8Array {
  const { client, listenPort, fields, requestQueue } = handshake;
  return encodeBencode({
    ...Object.fromEntries(fields),
    m: Object.fromEntries(handshake.ids),
    ...(listenPort === undefined ? {} : { p: listenPort }),
    ...(requestQueue === undefined ? {} : { reqq: requestQueue }),
    ...(client === undefined ? {} : { v: client }),
  });
}

/** Reads the payload of an extension handshake (BEP 10). Returns undefined if it is not a bencoded dictionary. */
export function decodeExtensionHandshake(payload: Uint8Array): ExtensionHandshake | undefined {
  const dict = decodeExtensionDict(payload)?.dict;
  if (dict === undefined) return undefined;
  const ids = new Map<string, number>();
  for (const [name, value] of dictOf(dict.get('m')) ?? []) {
    const id = integerOf(value);
    if (id !== undefined && id >= 0 && id < 256 && ids.size < MAX_EXTENSIONS) ids.set(name, id);
  }
  return {
    ids,
    client: textOf(dict.get('v'))?.slice(0, 100),
    listenPort: integerWithin(dict.get('p'), 1, 65535),
    fields: new Map([...dict].filter(([key]) => !commonKeys.has(key))),
    requestQueue: integerWithin(dict.get('reqq'), 1, Number.MAX_SAFE_INTEGER),
  };
}

/** Decodes the dictionary at the start of a message. */
export function decodeExtensionDict(payload: Uint8Array): { dict: BencodeDict; end: number } | undefined {
  try {
    const { value, end } = decodeBencode(payload, limits);
    const dict = dictOf(value);
    return dict === undefined ? undefined : { dict, end };
  } catch {
    return undefined;
  }
}

/** Returns the value if it is an integer from `min` to `max`, inclusive, and otherwise undefined. */
export function integerWithin(value: BencodeValue | undefined, min: number, max: number): number | undefined {
  const integer = integerOf(value);
  return integer !== undefined && integer >= min && integer <= max ? integer : undefined;
}
