/** Skep's DHT nodes on loopback. */
import { createNodeHost } from '@skep/p2p-core/host/node';
import { createDht, type Dht } from '../../../p2p-core/src/discovery/dht/index.ts';

/** The limiter still runs, but lets everything pass. */
const rateLimits = { queriesPerSecond: 1e9 };
// The offline filter would be part of the measurement. These nodes know only each other.
const host = createNodeHost({ isOffline: false });

export function startDht(bootstrapPort?: number): Promise<Dht> {
  const at = (port: number) => ({ host: '127.0.0.1', port });
  const bootstrap = bootstrapPort === undefined ? [] : [at(bootstrapPort)];
  return createDht({ host }, { local: at(0), bootstrap, rateLimits });
}
