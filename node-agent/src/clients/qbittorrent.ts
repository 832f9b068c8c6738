/** Drives qBittorrent through its Web API: https://github.com/qbittorrent/qBittorrent/wiki#webui-api */
import { toBase64 } from '@skep/host/bytes';
import type { ClientAdapter } from './client.ts';
import { bodyOf, chooseApi, startDaemon } from './daemon.ts';

type Figure =
  | 'completed'
  | 'dlspeed'
  | 'upspeed'
  | 'downloaded_session'
  | 'uploaded_session'
  | 'num_seeds'
  | 'num_leechs';
type Status = Record<Figure, number> & { state: string };

export const qbittorrent: ClientAdapter = async (setup) => {
  const { host, listen } = setup;
  const api = await chooseApi(host);
  const headers = { 'content-type': 'application/x-www-form-urlencoded', cookie: '' };

  async function call(path: string, form: Record<string, string> = {}): Promise<string> {
    const body = String(new URLSearchParams(form));
    const response = await host.http.fetch(`${api.url}/api/v2/${path}`, { method: 'POST', headers, body });
    headers.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? headers.cookie;
    const answer = await bodyOf(response);
    if (answer === 'Fails.') throw new Error(`qBittorrent rejected ${path}.`);
    return answer;
  }

  // Bans after wrong passwords are off. Any local program could get the agent's address banned.
  const settings = String.raw`[LegalNotice]
Accepted=true
[Meta]
MigrationVersion=4
[Network]
PortForwardingEnabled=false
[BitTorrent]
Session\InterfaceAddress=${listen.host}
Session\Port=${listen.port}
Session\BTProtocol=TCP
Session\Encryption=2
Session\DHTEnabled=false
Session\LSDEnabled=false
Session\QueueingSystemEnabled=false
Session\RefreshInterval=500
Session\GlobalUPSpeedLimit=${Math.ceil(setup.upBytesPerSecond / 1_024)}
Session\GlobalDLSpeedLimit=${Math.ceil(setup.downBytesPerSecond / 1_024)}
[Preferences]
Connection\ResolvePeerCountries=false
WebUI\Address=127.0.0.1
WebUI\Port=${api.port}
WebUI\UseUPnP=false
WebUI\SessionTimeout=0
WebUI\MaxAuthenticationFailCount=0
WebUI\Username=skep
WebUI\Password_PBKDF2="@ByteArray(${await passwordHash(api.secret, host.random.bytes(16))})"
`;
  return {
    version: await startDaemon(setup, {
      command: 'qbittorrent-nox',
      args: [`--profile=${setup.directory}`],
      port: api.port,
      files: { 'qBittorrent/config/qBittorrent.conf': settings },
      async version() {
        await call('auth/login', { username: 'skep', password: api.secret });
        return (await call('app/version')).replace(/^v/, '');
      },
    }),
    async add({ infoHash: hashes, torrentPath, folder }) {
      await call('torrents/add', { urls: torrentPath, savepath: folder });
      return {
        remove: () => call('torrents/delete', { hashes, deleteFiles: 'false' }),
        async counters() {
          const [status]: Status[] = JSON.parse(await call('torrents/info', { hashes }));
          // qBittorrent lists a torrent shortly after it has accepted it.
          if (status === undefined) return {};
          return {
            haveBytes: status.completed,
            downloadRate: status.dlspeed,
            uploadRate: status.upspeed,
            downloadedBytes: status.downloaded_session,
            uploadedBytes: status.uploaded_session,
            peers: status.num_seeds + status.num_leechs,
            ...(status.state === 'error' && { message: 'qBittorrent cannot read or write the files.' }),
          };
        },
      };
    },
  };
};

/** The format of qBittorrent's src/base/utils/password.cpp. */
async function passwordHash(password: string, salt: Uint8Array): Promise<string> {
  const { subtle } = crypto;
  const key = await subtle.importKey('raw', new TextEncoder().encode(password), 'PBKDF2', false, [
    'deriveBits',
  ]);
  const method = { name: 'PBKDF2', hash: 'SHA-512', salt: new Uint8Array(salt), iterations: 100_000 };
  return `${toBase64(salt)}:${toBase64(new Uint8Array(await subtle.deriveBits(method, key, 512)))}`;
}
