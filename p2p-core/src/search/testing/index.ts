/** Helpers for the tests and benchmarks of the index. */
import { nodeCompute } from '../../../../host/src/node/clock.ts';
import { parseInfo, type TorrentInfo } from '../../metainfo/index.ts';
import { encodeBencode } from '../../wire/bencode.ts';

export * from '../messages.ts';
export { rowOf } from '../row.ts';

/** Builds a torrent whose files have 1,000 bytes each. */
export function infoNamed(
  name: string,
  options: { files?: readonly string[]; isPrivate?: boolean } = {},
): TorrentInfo {
  const files = options.files?.map((path) => ({ length: 1_000, path: path.split('/') }));
  const info = {
    name,
    ...(files === undefined ? { length: 1_000 } : { files }),
    'piece length': 2 ** 28,
    pieces: new Uint8Array(20),
    private: options.isPrivate ? 1 : undefined,
  };
  return parseInfo(nodeCompute, encodeBencode(info));
}

/** Returns an entry for the `torrents` map that an announcer watches. */
export function seeded(info: TorrentInfo) {
  return [info.name, { info, status: () => ({ state: 'seeding' as const }) }] as const;
}
