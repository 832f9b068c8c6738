// A gossipsub node. The publisher sends a message every second, and the others print how long each one took.
import { readFileSync } from 'node:fs';
import { gossipsub } from '@libp2p/gossipsub';
import { identify } from '@libp2p/identify';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';

const { SKEP_ADDRESS, SKEP_GROUP, SKEP_NODES } = process.env;
const others = () =>
  JSON.parse(readFileSync(SKEP_NODES, 'utf8')).filter((each) => each.address !== SKEP_ADDRESS);

const node = await createLibp2p({
  addresses: { listen: [`/ip4/${SKEP_ADDRESS}/tcp/4001`] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: {
    identify: identify(),
    pubsub: gossipsub({ floodPublish: false, allowPublishToZeroTopicPeers: true }),
  },
});
const { pubsub } = node.services;
pubsub.subscribe('news');

// Keep four connections to random nodes, so that most messages need several hops.
setInterval(() => {
  const [{ address }] = others().sort(() => Math.random() - 0.5);
  if (node.getPeers().length < 4) node.dial(multiaddr(`/ip4/${address}/tcp/4001`)).catch(() => {});
  console.log(JSON.stringify({ metrics: { neighbours: pubsub.getMeshPeers('news').length } }));
}, 250);

// All nodes share one clock. Skep merges the observations of all nodes, and computes the percentiles.
pubsub.addEventListener('message', ({ detail }) => {
  const delayMs = Date.now() - Number(new TextDecoder().decode(detail.data));
  console.log(JSON.stringify({ observe: { delayMs } }));
});

if (SKEP_GROUP === 'publisher') {
  setInterval(() => {
    pubsub.publish('news', new TextEncoder().encode(String(Date.now()))).catch(console.error);
  }, 1_000);
}
