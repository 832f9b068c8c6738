/** Runs the Transmission daemon and controls it through its RPC API. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../setup/free-port.ts';
import { type Client, isRunnable, killAndWait, pause, spawnClient } from './client.ts';

export const transmission: Client = {
  name: 'Transmission',
  createsEmptyFiles: false,
  acceptsLoopback: false,
  isInstalled: () => isRunnable('transmission-daemon', '--version'),
  start: async (job) => {
    const { torrent, directory, stateDirectory, host, port, dhtNode } = job;
    const rpcPort = await freePort();
    mkdirSync(stateDirectory, { recursive: true });
    const settings = {
      'bind-address-ipv4': host,
      'dht-enabled': dhtNode !== undefined,
      'download-dir': directory,
      encryption: job.encryption === 'require' ? 2 : 1,
      'lpd-enabled': false,
      'peer-port': port,
      'pex-enabled': false,
      'port-forwarding-enabled': false,
      'rpc-bind-address': host,
      'rpc-port': rpcPort,
      'rpc-whitelist-enabled': false,
      'rpc-host-whitelist-enabled': false,
      'utp-enabled': job.transport === 'utp',
      'rename-partial-files': false,
    };
    writeFileSync(join(stateDirectory, 'settings.json'), JSON.stringify(settings));
    if (dhtNode !== undefined) {
      writeFileSync(join(stateDirectory, 'dht.bootstrap'), `${dhtNode.host} ${dhtNode.port}\n`);
    }
    const child = spawnClient(
      job,
      'transmission-daemon',
      ['-f', '-g', stateDirectory, '--log-error'],
      'ignore',
    );
    let hasExited = false;
    child.once('exit', () => {
      hasExited = true;
    });
    const rpc = makeRpc(`http://${host}:${rpcPort}/transmission/rpc`, () => hasExited);
    const source = torrent.startsWith('magnet:')
      ? { filename: torrent }
      : { metainfo: readFileSync(torrent).toString('base64') };
    await rpc('torrent-add', { ...source, 'download-dir': directory });
    const complete = (async () => {
      for (;;) {
        const { torrents } = await rpc('torrent-get', {
          fields: ['percentDone', 'metadataPercentComplete', 'status'],
        });
        const SEED = 6;
        if (torrents[0]?.percentDone === 1 && torrents[0]?.status === SEED) return;
        await pause(100);
      }
    })();
    complete.catch(() => {});
    return { complete, stop: () => killAndWait(child) };
  },
};

type RpcResponse = { torrents: { percentDone: number; status: number }[] };

function makeRpc(url: string, hasExited: () => boolean) {
  let session = '';
  return async (method: string, args: object): Promise<RpcResponse> => {
    while (!hasExited()) {
      try {
        const response = await fetch(url, {
          method: 'POST',
          headers: { 'X-Transmission-Session-Id': session },
          body: JSON.stringify({ method, arguments: args }),
        });
        const body = await response.text();
        session = response.headers.get('X-Transmission-Session-Id') ?? session;
        if (response.status === 200) return (JSON.parse(body) as { arguments: RpcResponse }).arguments;
      } catch {
        await pause(50);
      }
    }
    throw new Error('Transmission exited');
  };
}
