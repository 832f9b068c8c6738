/** Drives aria2 through JSON-RPC: https://aria2.github.io/manual/en/html/aria2c.html#rpc-interface */
import { toBase64 } from '@skep/host/bytes';
import { encodeMetainfo } from '@skep/p2p-core/metainfo';
import type { ClientAdapter } from './client.ts';
import { bodyOf, chooseApi, startDaemon } from './daemon.ts';

const fields = [
  'completedLength',
  'uploadLength',
  'downloadSpeed',
  'uploadSpeed',
  'connections',
  'errorMessage',
] as const;
type Status = Record<(typeof fields)[number], string>;

export const aria2: ClientAdapter = async (setup) => {
  const { host, listen } = setup;
  const api = await chooseApi(host);

  async function call<T>(name: string, ...args: unknown[]): Promise<T> {
    const params = [`token:${api.secret}`, ...args];
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: `aria2.${name}`, params });
    const response = await host.http.fetch(`${api.url}/jsonrpc`, { method: 'POST', body });
    return JSON.parse(await bodyOf(response)).result;
  }

  const settings = `interface=${listen.host}
listen-port=${listen.port}
disable-ipv6=true
enable-rpc=true
rpc-listen-port=${api.port}
rpc-secret=${api.secret}
rpc-max-request-size=16M
rpc-save-upload-metadata=false
enable-dht=false
bt-enable-lpd=false
seed-ratio=0.0
check-integrity=true
auto-save-interval=0
max-concurrent-downloads=1000
max-overall-upload-limit=${setup.upBytesPerSecond}
max-overall-download-limit=${setup.downBytesPerSecond}
show-console-readout=false
summary-interval=0
`;
  return {
    version: await startDaemon(setup, {
      command: 'aria2c',
      args: ['--conf-path=aria2.conf'],
      port: api.port,
      files: { 'aria2.conf': settings },
      version: async () => (await call<{ version: string }>('getVersion')).version,
    }),
    async add({ metainfo, folder, mode }) {
      const id = await call('addTorrent', toBase64(encodeMetainfo(metainfo)), [], { dir: folder });
      return {
        remove: () => call('forceRemove', id),
        async counters() {
          const status = await call<Status>('tellStatus', id, fields);
          return {
            haveBytes: Number(status.completedLength),
            downloadRate: Number(status.downloadSpeed),
            uploadRate: Number(status.uploadSpeed),
            // aria2 does not report the bytes that it received.
            downloadedBytes: mode === 'seed' ? 0 : Number(status.completedLength),
            uploadedBytes: Number(status.uploadLength),
            peers: Number(status.connections),
            message: status.errorMessage || undefined,
          };
        },
      };
    },
  };
};
