/** Codec for local service discovery (BEP 14). Announcements are multicast and look like HTTP requests. */
import { type Address, formatAddress } from '@skep/host';

export interface LocalAnnounce {
  /** TCP port where the sender accepts peers. */
  readonly port: number;
  /** In lower-case hex. */
  readonly infoHashes: readonly string[];
  /** Lets the sender recognise and ignore its own messages. */
  readonly cookie?: string;
}

/** `group` is the multicast destination. */
export function encodeLocalAnnounce(group: Address, { port, infoHashes, cookie }: LocalAnnounce): Uint8Array {
  const lines = [
    'BT-SEARCH * HTTP/1.1',
    `Host: ${formatAddress(group)}`,
    `Port: ${port}`,
    ...infoHashes.map((infoHash) => `Infohash: ${infoHash}`),
    ...(cookie === undefined ? [] : [`cookie: ${cookie}`]),
  ];
  return new TextEncoder().encode(`${lines.join('\r\n')}\r\n\r\n\r\n`);
}

/**
 * Returns undefined if the request line or port is invalid. Ignores unknown headers and invalid infohashes.
 */
export function decodeLocalAnnounce(message: Uint8Array): LocalAnnounce | undefined {
  const [request = '', ...lines] = new TextDecoder().decode(message).split('\n');
  if (!/^bt-search\b/i.test(request)) return undefined;
  const headers = lines.map((line) => {
    const colon = line.indexOf(':');
    return { name: line.slice(0, colon).trim().toLowerCase(), value: line.slice(colon + 1).trim() };
  });
  const valuesOf = (wanted: string) =>
    headers.filter(({ name }) => name === wanted).map(({ value }) => value);
  const port = Number(valuesOf('port')[0]);
  if (!(Number.isInteger(port) && port > 0 && port < 65536)) return undefined;
  const infoHashes = valuesOf('infohash')
    .map((value) => value.toLowerCase())
    .filter((value) => /^[0-9a-f]{40}$/.test(value));
  const [cookie] = valuesOf('cookie');
  return { port, infoHashes, ...(cookie === undefined ? {} : { cookie }) };
}
