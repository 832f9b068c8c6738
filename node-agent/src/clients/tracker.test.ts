import { parseAnnounceResponse } from '@skep/p2p-core/discovery/tracker';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { expect, it } from 'vitest';
import { createTracker } from './tracker.ts';

it('returns the other peers of the same torrent until they stop', async () => {
  const tracker = createTracker(createNodeHost());
  const announce = async (host: string, byte: string, rest = '') => {
    const url = `http://tracker/announce?info_hash=${byte.repeat(20)}&port=6882${rest}`;
    const response = await tracker(new Request(url), { host, port: 1 });
    return parseAnnounceResponse(new Uint8Array(await response.arrayBuffer())).peers;
  };
  await announce('10.0.0.1', 'a');
  await announce('10.0.0.2', '%ff');
  expect(await announce('10.0.0.3', '%fe')).toEqual([]);
  expect(await announce('10.0.0.3', '%61')).toEqual([{ host: '10.0.0.1', port: 6882 }]);
  await announce('10.0.0.1', 'a', '&event=stopped');
  expect(await announce('10.0.0.3', 'a')).toEqual([]);
  await expect(announce('10.0.0.3', 'aa')).rejects.toThrow('invalid info_hash');
});
