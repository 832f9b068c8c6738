/** Reads the torrent argument of a command, and checks host names in options. */
import { fileURLToPath } from 'node:url';
import { type Host, HostError, type HttpInit } from '@skep/host';
import {
  type Magnet,
  type Metainfo,
  MetainfoError,
  parseMagnet,
  parseMetainfo,
} from '@skep/p2p-core/metainfo';
import type { HostAndPort } from '../../basics/arguments.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { readInputFile } from '../../basics/input-file.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { Output } from '../../basics/terminal/output.ts';

export type TorrentSource =
  | { readonly kind: 'metainfo'; readonly metainfo: Metainfo }
  | { readonly kind: 'magnet'; readonly magnet: Magnet; readonly text: string };

export const infoHashOf = (source: TorrentSource): Uint8Array =>
  (source.kind === 'magnet' ? source.magnet : source.metainfo.info).infoHash;

/** Prints the warnings from parsing or creating a torrent. */
export function noteWarnings(output: Output, warnings: readonly string[]): void {
  for (const warning of warnings) output.note(`skep: ${printable(warning)}`);
}

const MAX_TORRENT_BYTES = 20_000_000;

/** Whether the text is a magnet link with a public key (BEP 46) and no infohash. */
export const isMutableLink = (text: string): boolean =>
  /magnet:.*urn(:|%3A)btpk/i.test(text) && !/[?&]xt=/i.test(text);

/**
 * Reads a .torrent file or URL, magnet link or infohash. Rejects with `MetainfoError`, `HostError` or `CliError`.
 */
export async function readTorrentSource(
  host: Host,
  text: string,
  init: Pick<HttpInit, 'signal' | 'timeoutMs'> = {},
): Promise<TorrentSource> {
  if (/^[0-9a-f]{40}$/i.test(text)) return readTorrentSource(host, `magnet:?xt=urn:btih:${text}`);
  if (/^[0-9a-f]{64}$/i.test(text)) return readTorrentSource(host, `magnet:?xt=urn:btmh:1220${text}`);
  if (/^file:\/\//i.test(text) && URL.canParse(text)) return readTorrentSource(host, fileURLToPath(text));
  if (isMutableLink(text)) {
    const message =
      "This link names a key, not a torrent. `skep torrent dht get 'LINK'` prints its current infohash.";
    throw new CliError('bad-link', exitCodes.badTorrent, message);
  }
  // Links are often pasted with spaces, quotes or brackets around them.
  if (/^[\s"'<]*magnet:/i.test(text)) return { kind: 'magnet', magnet: parseMagnet(text), text };
  if (/^(https?:|\w+:\/\/)/i.test(text)) {
    const { fetchTorrent } = await import('@skep/p2p-core/web');
    const found = await fetchTorrent(host, text, init);
    if (typeof found === 'string') return readTorrentSource(host, found);
    return { kind: 'metainfo', metainfo: parseMetainfo(host.compute, found) };
  }
  return { kind: 'metainfo', metainfo: await readTorrentFile(host, text) };
}

export async function readTorrentFile(host: Host, path: string): Promise<Metainfo> {
  let bytes: Uint8Array;
  try {
    bytes = await readInputFile(host, path, MAX_TORRENT_BYTES);
  } catch (error) {
    if (error instanceof HostError && error.code === 'not-found') {
      throw new CliError('not-found', exitCodes.notFound, `There is no torrent file '${path}'.`, {
        cause: error,
      });
    }
    if ((await host.files.stat(path))?.kind === 'directory') {
      throw new CliError(
        'not-a-torrent',
        exitCodes.usage,
        `${path} is a folder. Use a .torrent file, or create one with \`skep torrent create\`.`,
        { cause: error },
      );
    }
    throw error;
  }
  if (bytes.length === 0) throw new MetainfoError('truncated', `The torrent file ${path} is empty.`);
  return parseMetainfo(host.compute, bytes);
}

/** Warns about host names in `option` that do not resolve. The node retries them later. */
export function checkNames(
  { host, output }: Pick<Context, 'host' | 'output'>,
  addresses: readonly HostAndPort[] = [],
  option: string,
): void {
  for (const { host: name } of addresses)
    host.net.resolve(name).catch(() => {
      output.note(`skep: Cannot resolve ${name}. Check ${option}, your network connection and SKEP_OFFLINE.`);
    });
}
