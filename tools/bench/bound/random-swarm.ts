/** Small swarms with random links and files. They show whether a scheduler suits more than the fixed suite. */
import { RandomStream } from '@skep/host';

const KIB = 1_024;
/** The file is about as large as the links can spread in this time, within the limits below. */
const TARGET_SECONDS = 40;
const MAX_TOTAL_BYTES = 96 * KIB * KIB;
const MIN_PIECES = 4;

/** Returns swarm number `seed`, in the form of a scenario file. */
export function randomSwarm(seed: number) {
  const random = new RandomStream(seed, 'random swarm');
  const logUniform = (min: number, max: number) => Math.round(min * (max / min) ** random.float());
  const [slowest, fastest] = [12_500, 12_500_000];
  const leeches = logUniform(2, 40);
  const seedUp = logUniform(slowest, fastest);
  const typicalUp = logUniform(slowest, fastest);
  const spread = random.chance(0.5) ? 1 : 4;
  const downFactor = logUniform(1, 8);
  const links = Array.from({ length: leeches }, () => {
    const up = logUniform(Math.max(slowest, typicalUp / spread), Math.min(fastest, typicalUp * spread));
    return { up, down: Math.min(fastest, up * downFactor) };
  });
  const totalUp = links.reduce((sum, { up }) => sum + up, seedUp);
  const rate = Math.min(seedUp, totalUp / leeches, ...links.map(({ down }) => down));
  const pieceBytes = 16 * KIB * 2 ** Math.floor(random.between(0, 7));
  const pieces = Math.min(rate * TARGET_SECONDS, MAX_TOTAL_BYTES / leeches) / pieceBytes;
  const bytes = Math.max(MIN_PIECES, Math.round(pieces)) * pieceBytes;
  const latencyMs = logUniform(2, 100);
  const lossRate = random.chance(1 / 3) ? logUniform(10, 300) / 10_000 : 0;
  const boundSeconds = bytes / rate;
  const limit = `${Math.ceil(600 + 20 * boundSeconds)}s`;
  const bySlot = [{ up: seedUp, down: fastest }, ...links].map(({ up, down }, at) => [
    `peer-${at + 1}`,
    { up: `${up} B/s`, down: `${down} B/s` },
  ]);
  return {
    boundSeconds,
    summary: `${leeches} leeches, up ${seedUp} and ${typicalUp} B/s, ${bytes / pieceBytes} x ${pieceBytes / KIB} KiB, ${latencyMs} ms, loss ${lossRate}`,
    scenario: {
      name: `random-${seed}`,
      cluster: {
        bootstrap: 1,
        peers: leeches + 1,
        reportInterval: '30s',
        grace: '5m',
        lease: '5m',
        watchdog: '15m',
      },
      network: { latency: `${latencyMs}ms`, lossRate, links: { bySlot: Object.fromEntries(bySlot) } },
      content: [{ name: 'a.bin', bytes, pieceSize: pieceBytes }],
      expect: { downloads: { within: limit } },
      sampleInterval: '30s',
      limit,
    },
  };
}
