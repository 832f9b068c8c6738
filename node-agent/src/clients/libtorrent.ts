/** Drives libtorrent through a Python script that gives it a small HTTP API. */
import { clientPrograms } from '@skep/contract/cluster/clients';
import type { ClientAdapter } from './client.ts';
import { bodyOf, chooseApi, startDaemon } from './daemon.ts';

/** The script is a string, because the agent runs as a bundle without other files. */
const SCRIPT = `
import hmac, json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
import libtorrent as lt

config = json.load(open("config.json"))
session = lt.session(config["settings"])
# By default, peers on private addresses are exempt from rate limits and choking.
classes = lt.ip_filter()
classes.add_rule("0.0.0.0", "255.255.255.255", 1 << lt.session.global_peer_class_id)
session.set_peer_class_filter(classes)
handles = {}

def add(torrent, folder):
    params = lt.add_torrent_params()
    params.ti = lt.torrent_info(torrent)
    params.save_path = folder
    params.flags &= ~(lt.torrent_flags.auto_managed | lt.torrent_flags.paused)
    handles[torrent] = session.add_torrent(params)

def counters(torrent):
    status = handles[torrent].status()
    return {
        "haveBytes": status.total_done,
        "downloadRate": status.download_payload_rate,
        "uploadRate": status.upload_payload_rate,
        "downloadedBytes": status.total_payload_download,
        "uploadedBytes": status.total_payload_upload,
        "wastedBytes": status.total_redundant_bytes,
        "peers": status.num_peers,
        **({"message": status.errc.message()} if status.errc.value() else {}),
    }

methods = {
    "/version": lambda: lt.__version__,
    "/add": add,
    "/counters": counters,
    "/remove": lambda torrent: session.remove_torrent(handles.pop(torrent)),
}

class Api(BaseHTTPRequestHandler):
    timeout = 5

    def do_POST(self):
        if not hmac.compare_digest(self.headers.get("authorization", ""), config["secret"]):
            return self.send_error(401)
        args = json.loads(self.rfile.read(int(self.headers["content-length"])))
        body = json.dumps(methods[self.path](*args)).encode()
        self.send_response_only(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)

ThreadingHTTPServer(("127.0.0.1", config["port"]), Api).serve_forever()
`;

const ENCRYPTION_DISABLED = 2;

export const libtorrent: ClientAdapter = async (setup) => {
  const { host, listen } = setup;
  const api = await chooseApi(host);

  async function call<T>(name: string, ...args: string[]): Promise<T> {
    const request = { method: 'POST', headers: { authorization: api.secret }, body: JSON.stringify(args) };
    return JSON.parse(await bodyOf(await host.http.fetch(`${api.url}/${name}`, request)));
  }

  const settings = {
    listen_interfaces: `${listen.host}:${listen.port}`,
    outgoing_interfaces: listen.host,
    enable_dht: false,
    dht_bootstrap_nodes: '',
    enable_lsd: false,
    enable_upnp: false,
    enable_natpmp: false,
    enable_incoming_utp: false,
    enable_outgoing_utp: false,
    in_enc_policy: ENCRYPTION_DISABLED,
    out_enc_policy: ENCRYPTION_DISABLED,
    upload_rate_limit: setup.upBytesPerSecond,
    download_rate_limit: setup.downBytesPerSecond,
  };
  return {
    version: await startDaemon(setup, {
      command: 'sh',
      args: [
        '-c',
        `python=$(${clientPrograms.libtorrent!.probe}) || python=python3; exec "$python" client.py`,
      ],
      port: api.port,
      files: { 'client.py': SCRIPT, 'config.json': JSON.stringify({ ...api, settings }) },
      version: () => call('version'),
    }),
    async add({ torrentPath, folder }) {
      await call('add', torrentPath, folder);
      return { counters: () => call('counters', torrentPath), remove: () => call('remove', torrentPath) };
    },
  };
};
