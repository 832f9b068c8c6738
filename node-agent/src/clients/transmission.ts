/** Drives Transmission through its RPC API: https://github.com/transmission/transmission/blob/4.0.6/docs/rpc-spec.md */
import type { ClientAdapter } from './client.ts';
import { bodyOf, chooseApi, startDaemon } from './daemon.ts';

const SESSION_HEADER = 'x-transmission-session-id';
const fields = [
  'haveValid',
  'rateDownload',
  'rateUpload',
  'downloadedEver',
  'uploadedEver',
  'corruptEver',
  'peersConnected',
  'error',
] as const;
type Status = Record<(typeof fields)[number], number> & { errorString: string };
/** Lower values of `error` concern the tracker and do not stop the transfer. */
const LOCAL_ERROR = 3;

export const transmission: ClientAdapter = async (setup) => {
  const { host, listen, upBytesPerSecond, downBytesPerSecond } = setup;
  const api = await chooseApi(host);
  const headers = { authorization: `Basic ${btoa(`skep:${api.secret}`)}`, [SESSION_HEADER]: 'none' };

  async function call<T>(method: string, args: object = {}): Promise<T> {
    const body = JSON.stringify({ method, arguments: args });
    const post = () => host.http.fetch(`${api.url}/transmission/rpc`, { method: 'POST', headers, body });
    let response = await post();
    if (response.status === 409) {
      headers[SESSION_HEADER] = response.headers.get(SESSION_HEADER) ?? 'none';
      await response.text();
      response = await post();
    }
    const answer = JSON.parse(await bodyOf(response));
    if (answer.result !== 'success') throw new Error(`Transmission rejected ${method}: ${answer.result}`);
    return answer.arguments;
  }

  const settings = {
    'bind-address-ipv4': listen.host,
    'peer-port': listen.port,
    'rpc-bind-address': '127.0.0.1',
    'rpc-port': api.port,
    'rpc-authentication-required': true,
    'rpc-username': 'skep',
    'rpc-password': api.secret,
    'dht-enabled': false,
    'lpd-enabled': false,
    'utp-enabled': false,
    'port-forwarding-enabled': false,
    encryption: 0,
    'download-queue-enabled': false,
    'rename-partial-files': false,
    'speed-limit-up-enabled': upBytesPerSecond > 0,
    'speed-limit-up': Math.ceil(upBytesPerSecond / 1_000),
    'speed-limit-down-enabled': downBytesPerSecond > 0,
    'speed-limit-down': Math.ceil(downBytesPerSecond / 1_000),
  };
  return {
    version: await startDaemon(setup, {
      command: 'transmission-daemon',
      args: ['--foreground', '--log-error', '--config-dir', setup.directory],
      port: api.port,
      files: { 'settings.json': JSON.stringify(settings) },
      version: async () => (await call<{ version: string }>('session-get')).version.split(' ')[0]!,
    }),
    async add({ infoHash, torrentPath, folder }) {
      await call('torrent-add', { filename: torrentPath, 'download-dir': folder });
      const ids = [infoHash];
      return {
        remove: () => call('torrent-remove', { ids }),
        async counters() {
          const query = { ids, fields: [...fields, 'errorString'] };
          const [status] = (await call<{ torrents: [Status] }>('torrent-get', query)).torrents;
          return {
            haveBytes: status.haveValid,
            downloadRate: status.rateDownload,
            uploadRate: status.rateUpload,
            downloadedBytes: status.downloadedEver,
            uploadedBytes: status.uploadedEver,
            wastedBytes: status.corruptEver,
            peers: status.peersConnected,
            ...(status.error === LOCAL_ERROR && { message: status.errorString }),
          };
        },
      };
    },
  };
};
