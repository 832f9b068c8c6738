/**
 * The control API with its real listener and SQLite store. It differs from server/src/main.ts in its launcher, which
 * sends each launch to the parent process.
 */
import { once } from 'node:events';
import { createControlApi } from '@skep/control-api';
import { MemoryLauncher } from '@skep/control-api/testing';
import { createNodeHost } from '@skep/host/node';
import type { LaunchRequest } from '../../../control-api/src/ports/launcher.ts';
import { openDirectory } from '../../../server/src/directory-home.ts';
import { limitHeapGrowth } from '../../../server/src/heap.ts';
import { Listeners } from '../../../server/src/listeners.ts';

/** The parent's first message. After a restart, it has the earlier port and the machines that run. */
export interface ServerSettings {
  readonly directory: string;
  readonly port: number;
  readonly running: readonly LaunchRequest[];
}

const LOOPBACK = '127.0.0.1';
const [{ directory, port, running }] = (await once(process, 'message')) as [ServerSettings];
process.on('disconnect', () => process.exit());
limitHeapGrowth();
const host = createNodeHost();
const env = { SKEP_STATE_DIRECTORY: directory, SKEP_NAME: LOOPBACK };
const { store, adminToken, masterSecret, tls } = await openDirectory(host, env);
const { identity } = tls!;
const launcher = new MemoryLauncher();
Object.assign(launcher, { abilities: { runsPrograms: true, isolatesNodes: true } });
const remember = (request: LaunchRequest) =>
  launcher.machines.set(request.machine.token, { request, alive: true, paused: false });
for (const request of running) remember(request);
// The launcher's own method looks at all machines for each launch, which would count as the control API's time.
launcher.launch = async (request) => {
  remember(request);
  process.send!({ launch: request });
  return { machine: request.machine, name: request.machine.token };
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
const url: string = `https://${LOOPBACK}:${(await listeners.listen({ host: LOOPBACK, port })).port}`;
process.send!({ url, adminToken, certificate: identity.certificate });
await api.start();
