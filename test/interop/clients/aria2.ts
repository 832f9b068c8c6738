/** Runs aria2 and polls its RPC API, because aria2 reports completion only after it stops seeding. */
import { type Client, freePort, isRunnable, killAndWait, pause, spawnClient } from './client.ts';

export const aria2: Client = {
  name: 'aria2',
  createsEmptyFiles: true,
  acceptsLoopback: true,
  isInstalled: () => isRunnable('aria2c', '--version'),
  start: async (job) => {
    const { torrent, directory, stateDirectory, host, port, dhtNode } = job;
    const rpcPort = await freePort('127.0.0.1');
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
    let hasExited = false;
    child.once('exit', () => {
      hasExited = true;
    });
    const complete = (async () => {
      while (!hasExited) {
        const downloads = await active(`http://${host}:${rpcPort}/jsonrpc`);
        if (downloads.some(({ seeder, bittorrent }) => seeder === 'true' && bittorrent?.info)) return;
        await pause(100);
      }
      throw new Error(`aria2 exited with ${child.exitCode ?? child.signalCode}`);
    })();
    complete.catch(() => {});
    return { complete, stop: () => killAndWait(child) };
  },
};

interface Download {
  readonly seeder?: string;
  /** `info` is set once the metadata has arrived. */
  readonly bittorrent?: { readonly info?: object };
}

/** Returns the active downloads, or an empty list if the RPC server is not up yet. */
async function active(url: string): Promise<readonly Download[]> {
  try {
    const response = await fetch(url, {
      method: 'POST',
      body: JSON.stringify({ jsonrpc: '2.0', id: '1', method: 'aria2.tellActive', params: [] }),
    });
    return ((await response.json()) as { result?: readonly Download[] }).result ?? [];
  } catch {
    return [];
  }
}
