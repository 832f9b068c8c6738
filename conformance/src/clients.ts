/**
 * The commands behind `--client`. They follow the same contract as a user's command, so that each client reads
 * the torrent itself. Encryption and uTP are off, because the check's peers speak only plain TCP.
 */
import { clientPrograms } from '@skep/contract/cluster/clients';

export interface KnownClient {
  readonly command: string;
  /** A command that prints the version, and fails if the client is not installed. */
  readonly version: string;
  /** The Debian package. */
  readonly debian: string;
}

const python = `"$(${clientPrograms.libtorrent!.probe})"`;

export const knownClients: Readonly<Record<string, KnownClient>> = {
  aria2: {
    debian: 'aria2',
    version: 'aria2c --version',
    // aria2 reaches UDP trackers through its DHT socket. It knows no DHT node to contact.
    command: `aria2c --dir="$FOLDER" --interface=$HOST --listen-port=$PORT --disable-ipv6 --dht-listen-port=$PORT \\
      --seed-ratio=0.0 --check-integrity --show-console-readout=false "$TORRENT"`,
  },
  libtorrent: {
    debian: 'python3-libtorrent',
    version: `${python} -c 'import libtorrent; print(libtorrent.__version__)'`,
    command: `${python} - <<'END'
import os, time, libtorrent as lt
host, port, source, folder = (os.environ[name] for name in ("HOST", "PORT", "TORRENT", "FOLDER"))
off = "dht lsd upnp natpmp incoming_utp outgoing_utp".split()
session = lt.session({"listen_interfaces": f"{host}:{port}", "out_enc_policy": 2, "dht_bootstrap_nodes": "",
                      **{f"enable_{name}": False for name in off}})
if source.startswith("magnet:"):
    params = lt.parse_magnet_uri(source)
else:
    params = lt.add_torrent_params()
    params.ti = lt.torrent_info(source)
params.save_path = folder
session.add_torrent(params)
try:
    time.sleep(86400)
except KeyboardInterrupt:
    del session
END`,
  },
  qbittorrent: {
    debian: 'qbittorrent-nox',
    version: 'qbittorrent-nox --version',
    // The web interface cannot be turned off, so it gets a port that no case uses.
    command: String.raw`mkdir -p ~/qBittorrent/config; cat >~/qBittorrent/config/qBittorrent.conf <<END
[LegalNotice]
Accepted=true
[Meta]
MigrationVersion=4
[Network]
PortForwardingEnabled=false
[BitTorrent]
Session\DefaultSavePath=$FOLDER
Session\InterfaceAddress=$HOST
Session\Port=$PORT
Session\BTProtocol=TCP
Session\Encryption=2
Session\DHTEnabled=false
Session\LSDEnabled=false
[Preferences]
Connection\ResolvePeerCountries=false
WebUI\Address=127.0.0.1
WebUI\Port=$((PORT + 100))
WebUI\UseUPnP=false
END
qbittorrent-nox --profile="$HOME" "$TORRENT"`,
  },
  rtorrent: {
    debian: 'rtorrent',
    version: 'rtorrent -h',
    command: `cat >~/rc <<END
system.daemon.set = true
directory.default.set = "$FOLDER"
network.bind_address.set = $HOST
network.port_range.set = $PORT-$PORT
dht.mode.set = disable
trackers.use_udp.set = yes
END
cd; rtorrent -n -o import=rc "$TORRENT"`,
  },
  transmission: {
    debian: 'transmission-cli',
    version: 'transmission-cli --version',
    command: `echo '{ "dht-enabled": false, "lpd-enabled": false, "utp-enabled": false }' >~/settings.json
transmission-cli --config-dir "$HOME" --download-dir "$FOLDER" --port $PORT --no-portmap --encryption-tolerated "$TORRENT"`,
  },
};
