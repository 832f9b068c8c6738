/** Creates the parts of the control API that store files. */
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { FileComponents } from '@skep/control-api';
import { Gateway, Seedbox, Uploads } from '@skep/control-api/seedbox';
import type { Host } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import * as z from 'zod';
import { type Environment, jsonIn, stateDirectoryIn } from './environment.ts';

const HostAndPort = z.object({ host: z.string(), port: z.int() });
/** The value of SKEP_SEEDBOX. */
const Network = z.object({
  listen: HostAndPort,
  dht: z.union([z.literal(false), z.object({ bootstrap: z.array(HostAndPort) })]),
  localDiscovery: z.boolean(),
  peerExchange: z.boolean().default(true),
  webSeeds: z.boolean().default(false),
  portMapping: z.boolean().default(false),
  encryption: z.enum(['prefer', 'require', 'off']).default('prefer'),
  transport: z.enum(['both', 'tcp', 'utp']).default('both'),
});

/** `losesDisk`: whether the store outlives this disk. Rejects with HostError if the seedbox cannot listen. */
export async function openFiles(
  host: Host,
  env: Environment,
  losesDisk: boolean,
  onError: (message: string) => void,
): Promise<FileComponents> {
  const state = stateDirectoryIn(env);
  const common = { uploads: new Uploads(host, join(state, 'uploads')), homeFolder: homedir() };
  if (!env.SKEP_SEEDBOX) {
    const bucket = env.SKEP_RESULTS_BUCKET;
    // Import on demand, because the AWS SDK is slow to load.
    const archive = bucket ? (await import('./s3-archive.ts')).s3Uploads(bucket) : undefined;
    return { ...common, gateway: new Gateway(host, join(state, 'gateway'), onError, { archive, losesDisk }) };
  }
  const network = jsonIn(env, 'SKEP_SEEDBOX', Network);
  const outgoingHost = network.listen.host;
  // Connect from the listen address, because trackers record the source address of an announce.
  const own = ['0.0.0.0', '::'].includes(outgoingHost) ? host : createNodeHost({ outgoingHost });
  const options = { directory: join(state, 'seedbox'), defaultFolder: join(homedir(), 'Downloads') };
  return { ...common, seedbox: await Seedbox.open(own, { ...options, network, onError }) };
}
