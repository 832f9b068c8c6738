/** Skep's own engine under the same rules as the other clients. It runs in the agent's process. */
import { createNode, type Torrent } from '@skep/p2p-core';
import type { ClientAdapter } from './client.ts';

export const skep: ClientAdapter = async (setup) => {
  const node = await createNode(setup, {
    ...setup.policies,
    listen: setup.listen,
    dht: false,
    dataDirectory: setup.directory,
    uploadBytesPerSecond: setup.upBytesPerSecond || Infinity,
    downloadBytesPerSecond: setup.downBytesPerSecond || Infinity,
  });
  setup.signal.addEventListener('abort', () => void node.close().catch(() => undefined));
  return {
    async add({ metainfo, folder, mode }) {
      const torrent = await node.add({ metainfo, contentRoot: folder, mode, overwrite: true });
      return { counters: async () => countersOf(torrent.status()), remove: () => node.remove(torrent) };
    },
  };
};

/** Converts a torrent's status to the figures of a report. */
export function countersOf(status: ReturnType<Torrent['status']>) {
  return {
    ...(status.error === undefined ? {} : { message: status.error.message }),
    haveBytes: status.bytes.have,
    downloadRate: status.downloadBytesPerSecond,
    uploadRate: status.uploadBytesPerSecond,
    downloadedBytes: status.downloadedBytes,
    uploadedBytes: status.uploadedBytes,
    wastedBytes: status.wastedBytes,
    peers: status.peers.connected,
  };
}
