/** Runs aria2 and polls its RPC API, because aria2 reports completion only after it stops seeding. */

import { freePort } from '../../setup/free-port.ts';
import { type Client, isRunnable, spawnClient, watchUntil } from './client.ts';

export const aria2: Client = {
  name: 'aria2',
  createsEmptyFiles: true,
  acceptsLoopback: true,
  isInstalled: () => isRunnable('aria2c', '--version'),
  start: async (job) => {
    const { torrent, directory, stateDirectory, host, port, dhtNode } = job;
    const rpcPort = await freePort();
    const dht =
      dhtNode || job.hasUdpTracker
        ? [
            '--enable-dht=true',
            `--dht-listen-port=${port}`,
            ...(dhtNode ? [`--dht-entry-point=${dhtNode.host}:${dhtNode.port}`] : []),
            `--dht-file-path=${stateDirectory}/dht.dat`,
          ]
        : ['--enable-dht=false'];
    const child = spawnClient(
      job,
      'aria2c',
      [
        '--no-conf',
        '--quiet',
        '--enable-rpc',
        '--rpc-listen-all',
        `--rpc-listen-port=${rpcPort}`,
        '--enable-dht6=false',
        '--bt-enable-lpd=false',
        `--interface=${host}`,
        `--listen-port=${port}`,
        '--seed-ratio=0.0',
        '--check-integrity=true',
        '--allow-overwrite=true',
        '--follow-torrent=mem',
        '--bt-tracker-connect-timeout=5',
        `--dir=${directory}`,
        `--bt-force-encryption=${job.encryption === 'require'}`,
        ...dht,
        torrent,
      ],
      ['ignore', 'ignore', 'inherit'],
    );
    return watchUntil(child, async () => {
      const downloads = await active(`http://${host}:${rpcPort}/jsonrpc`);
      return downloads.some(({ seeder, bittorrent }) => seeder === 'true' && bittorrent?.info);
    });
  },
};

interface Download {
  readonly seeder?: string;
  /** `info` is set once the metadata has arrived. */
  readonly bittorrent?: { readonly info?: object };
}

async function active(url: string): Promise<readonly Download[]> {
  const body = JSON.stringify({ jsonrpc: '2.0', id: '1', method: 'aria2.tellActive', params: [] });
  return ((await (await fetch(url, { method: 'POST', body })).json()) as { result: Download[] }).result;
}
