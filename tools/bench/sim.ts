/**
 * Measures the simulator's speed and memory use on one core. Speeds are based on CPU time, so background load
 * affects them only through shared CPU caches.
 *
 * main.ts enlarges V8's young generation for this benchmark. With the default size, queued blocks live long
 * enough to reach the old generation, and a swarm needs a third more CPU time.
 *
 * `npm run bench -- sim [dht|swarm|all] [--nodes N] [--peers N] [--mib N] [--piece-mib N] [--neighbours N]`
 */
import { parseArgs } from 'node:util';
import { benchmarkDht } from './sim/dht.ts';
import { benchmarkSwarm } from './sim/swarm.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: 'string', default: '10000' },
    peers: { type: 'string', default: '1000' },
    mib: { type: 'string', default: '1024' },
    'piece-mib': { type: 'string' },
    neighbours: { type: 'string', default: '50' },
  },
});
const [part = 'all'] = positionals;
if (!['dht', 'swarm', 'all'].includes(part)) {
  console.error(`Unknown part: ${part}. Choose dht, swarm or all.`);
  process.exit(2);
}
if (part !== 'swarm') {
  console.log(`\n## dht: ${values.nodes} nodes on the real DHT code`);
  await benchmarkDht({ nodes: Number(values.nodes) });
}
if (part !== 'dht') {
  console.log(
    `\n## swarm: ${values.peers} leeches and one seed of ${values.mib} MiB on the real torrent code`,
  );
  const pieceMib = values['piece-mib'];
  await benchmarkSwarm({
    peers: Number(values.peers),
    bytes: Number(values.mib) * 2 ** 20,
    pieceBytes: pieceMib === undefined ? undefined : Number(pieceMib) * 2 ** 20,
    neighbours: Number(values.neighbours),
    onProgress: (line) => console.error(line),
  });
}
