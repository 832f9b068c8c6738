/** Runs qBittorrent and polls its web API. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../setup/free-port.ts';
import { type Client, isRunnable, spawnClient, watchUntil } from './client.ts';

export const qbittorrent: Client = {
  name: 'qBittorrent',
  createsEmptyFiles: true,
  acceptsLoopback: true,
  isInstalled: () => isRunnable('qbittorrent-nox', '--version'),
  start: async (job) => {
    const { torrent, directory, stateDirectory, host, port, transport } = job;
    const webPort = await freePort();
    const settings = String.raw`[LegalNotice]
Accepted=true
[Network]
PortForwardingEnabled=false
[BitTorrent]
Session\InterfaceAddress=${host}
Session\Port=${port}
Session\BTProtocol=${{ tcp: 'TCP', utp: 'UTP', both: 'Both' }[transport ?? 'both']}
Session\Encryption=${job.encryption === 'require' ? 1 : 0}
Session\DHTEnabled=false
Session\LSDEnabled=false
Session\MultiConnectionsPerIp=true
Session\QueueingSystemEnabled=false
[Preferences]
Connection\ResolvePeerCountries=false
WebUI\Address=${host}
WebUI\Port=${webPort}
WebUI\UseUPnP=false
WebUI\AuthSubnetWhitelistEnabled=true
WebUI\AuthSubnetWhitelist=10.213.0.0/16, 127.0.0.0/8
`;
    const folder = join(stateDirectory, 'qBittorrent/config');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'qBittorrent.conf'), settings);
    const args = [`--profile=${stateDirectory}`, `--save-path=${directory}`, torrent];
    return watchUntil(spawnClient(job, 'qbittorrent-nox', args, 'ignore'), async () => {
      const response = await fetch(`http://${host}:${webPort}/api/v2/torrents/info`);
      const [{ state }] = (await response.json()) as [{ state: string }];
      return ['uploading', 'stalledUP'].includes(state);
    });
  },
};
