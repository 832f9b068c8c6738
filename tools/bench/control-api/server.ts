/**
 * The control API with its real listener and SQLite store. It differs from server/src/main.ts in its launcher, which
 * sends each agent's configuration to the parent process.
 */
import { createControlApi } from '@skep/control-api';
import { MemoryLauncher } from '@skep/control-api/testing';
import { createNodeHost } from '@skep/host/node';
import { openDirectory } from '../../../server/src/directory-home.ts';
import { limitHeapGrowth } from '../../../server/src/heap.ts';
import { Listeners } from '../../../server/src/listeners.ts';

const LOOPBACK = '127.0.0.1';
limitHeapGrowth();
const host = createNodeHost();
const env = { SKEP_STATE_DIRECTORY: process.argv[2]!, SKEP_NAME: LOOPBACK };
const { store, adminToken, masterSecret, tls } = await openDirectory(host, env);
const { identity } = tls!;
const launcher = new MemoryLauncher();
launcher.launch = async ({ machine, config }) => {
  process.send!(config);
  return { machine, name: machine.token };
};
const api = await createControlApi(
  { host, store, journal: store, launcher },
  {
    adminToken,
    masterSecret,
    version: '0',
    baseUrl: () => url,
    joinTimeoutMs: 900_000,
    onError: console.error,
  },
);
const listeners = new Listeners(host, api.handler, { identity, handler: api.closedHandler });
const url: string = `https://${LOOPBACK}:${(await listeners.listen({ host: LOOPBACK, port: 0 })).port}`;
await api.start();
process.on('disconnect', () => process.exit());
process.send!({ url, adminToken, certificate: identity.certificate });
