/** Turns the link of a mutable torrent (BEP 46) into an ordinary magnet link. */
import { toHex } from '@skep/host/bytes';
import { parseMutableLink, resolveMutableLink } from '@skep/p2p-core/discovery/dht';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { type SessionFlags, withDht } from './dht-session.ts';
import { isMutableLink } from './torrent-source.ts';

const DEFAULT_TIMEOUT_MS = 60_000;

/** Adds the latest infohash from the DHT to a link that has only a public key. Returns any other text unchanged. */
export async function resolveMutableMagnet(
  context: Context,
  text: string,
  flags: Partial<SessionFlags> & { readonly dht?: boolean },
): Promise<string> {
  if (!isMutableLink(text)) return text;
  const link = parseMutableLink(text);
  if (link === undefined) {
    const message =
      'This link is damaged. It needs a key of 64 hex digits after urn:btpk:, and a salt in hex.';
    throw new CliError('bad-link', exitCodes.badTorrent, message);
  }
  if (flags.dht === false)
    throw usageError('Only the DHT knows the torrent behind this link. Omit --no-dht.');
  const infoHash = await withDht(
    context,
    { ...flags, timeout: flags.timeout ?? DEFAULT_TIMEOUT_MS },
    ({ dht, run }) => run<Uint8Array | undefined>((done) => resolveMutableLink(dht, link, done)),
  );
  if (infoHash === undefined) {
    const message =
      'The DHT has no torrent under this key. Entries expire, so ask the publisher to put it again.';
    throw notFoundError(message);
  }
  context.output.note(`The link now points to ${toHex(infoHash)}.`);
  return text.replace(/magnet:\?/i, `magnet:?xt=urn:btih:${toHex(infoHash)}&`);
}
