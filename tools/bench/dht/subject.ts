/**
 * One DHT node of Skep or of `bittorrent-dht`, in a process of its own. Arguments: the name, and the port of a
 * bootstrap node. It sends its port once it has joined. It answers each `Lookups` message with a `Result`.
 */
import { startDht } from './network.ts';

export interface Lookups {
  /** Announced infohashes, in hex. */
  readonly keys: readonly string[];
  readonly seconds: number;
}
export type Result = { lookups: number; found: number };

interface Subject {
  readonly port: number;
  /** Runs a lookup to its end, and resolves with whether it found a peer. */
  lookUp(key: Buffer): Promise<boolean>;
}

const CONCURRENT_LOOKUPS = 16;
const [name, bootstrapPort] = [process.argv[2], Number(process.argv[3])];

async function skep(): Promise<Subject> {
  const dht = await startDht(bootstrapPort);
  return {
    port: dht.local.port,
    lookUp: (key) =>
      new Promise((resolve) => {
        dht.findPeers(
          key,
          () => {},
          (found) => resolve(found > 0),
        );
      }),
  };
}

async function other(): Promise<Subject> {
  // @ts-expect-error The package has no types.
  const { default: Dht } = await import('bittorrent-dht');
  // Its default of 16 pending queries in all would make the lookups wait for each other.
  const dht = new Dht({ bootstrap: [`127.0.0.1:${bootstrapPort}`], concurrency: 128 });
  dht.listen(0, '127.0.0.1');
  await new Promise((resolve) => dht.once('ready', resolve));
  const found = new Set<string>();
  dht.on('peer', (_: unknown, key: Buffer) => found.add(key.toString('hex')));
  return {
    port: dht.address().port,
    lookUp: (key) =>
      new Promise((resolve) => dht.lookup(key, () => resolve(found.delete(key.toString('hex'))))),
  };
}

const subject = await (name === 'skep' ? skep() : other());
process.on('message', async ({ keys, seconds }: Lookups) => {
  const endMs = performance.now() + seconds * 1_000;
  const result: Result = { lookups: 0, found: 0 };
  const repeat = async () => {
    while (performance.now() < endMs)
      if (await subject.lookUp(Buffer.from(keys[result.lookups++ % keys.length]!, 'hex'))) result.found++;
  };
  await Promise.all(Array.from({ length: CONCURRENT_LOOKUPS }, repeat));
  process.send!(result);
});
process.on('disconnect', () => process.exit());
process.send!(subject.port);
