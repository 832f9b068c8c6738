/** Runs rTorrent without a terminal. It reports each complete download by creating a file. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, isRunnable, spawnClient, watchUntil } from './client.ts';

export const rtorrent: Client = {
  name: 'rTorrent',
  createsEmptyFiles: true,
  acceptsLoopback: true,
  isInstalled: () => isRunnable('rtorrent', '-h'),
  start: async (job) => {
    const { torrent, directory, stateDirectory, host, port } = job;
    const [done, settings] = [join(stateDirectory, 'done'), join(stateDirectory, 'rc')];
    mkdirSync(stateDirectory, { recursive: true });
    const encryption = job.encryption ? 'allow_incoming,require,require_RC4' : 'allow_incoming';
    // A magnet's metadata counts as a download too, so check `d.is_meta`.
    const report = `branch=d.is_meta=,cat=,\\"execute.nothrow=touch,${done}\\"`;
    writeFileSync(
      settings,
      `system.daemon.set = true
session.path.set = ${stateDirectory}
directory.default.set = ${directory}
network.bind_address.set = ${host}
network.port_range.set = ${port}-${port}
protocol.encryption.set = ${encryption}
dht.mode.set = disable
trackers.use_udp.set = yes
method.insert = done, simple, "${report}"
schedule2 = report, 1, 1, "d.multicall2=complete,done="
`,
    );
    const child = spawnClient(job, 'rtorrent', ['-n', '-o', `import=${settings}`, torrent], 'ignore');
    return watchUntil(child, async () => existsSync(done));
  },
};
