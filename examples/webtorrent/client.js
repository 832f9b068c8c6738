// Downloads $TORRENT into $FOLDER with WebTorrent, and then seeds it.
import { registerHooks } from 'node:module';

// WebRTC needs a native module, and this swarm uses only TCP. An empty module takes its place.
const noWebRtc = 'data:text/javascript,export let RTCPeerConnection, RTCSessionDescription, RTCIceCandidate';
registerHooks({
  resolve: (name, context, next) => next(name === 'webrtc-polyfill' ? noWebRtc : name, context),
});
const { default: WebTorrent } = await import('webtorrent');

const { TORRENT, FOLDER, PORT, UP_LIMIT, DOWN_LIMIT } = process.env;
const client = new WebTorrent({
  torrentPort: Number(PORT),
  uploadLimit: Number(UP_LIMIT) || -1,
  downloadLimit: Number(DOWN_LIMIT) || -1,
  // The other clients also find their peers only through the tracker, and use plain TCP.
  ...{ dht: false, lsd: false, utp: false, natUpnp: false, natPmp: false, secure: 0 },
});
client.on('error', (error) => {
  console.error(error.message);
  process.exit(1);
});
process.on('SIGINT', () => client.destroy(() => process.exit()));
client.add(TORRENT, { path: FOLDER }).on('done', () => console.log('done'));
