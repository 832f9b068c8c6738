/** The main process of a service. It starts a daemon, as `skep up` or `skep ui` does, and supervises it. */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient } from '@skep/contract';
import { HostError } from '@skep/host';
import { apiClient } from '../../api/client.ts';
import { deleteCluster } from '../../api/delete-cluster.ts';
import type { RunnerChoice } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { until } from '../../basics/timing.ts';
import { daemonStartOf, ensureDaemon, stopDaemon, superviseDaemon } from '../daemon/daemon.ts';
import { becomeSupervisor } from '../daemon/supervision.ts';
import { publicPorts, type Service, serviceDirectory } from './settings.ts';

const TIMEOUT_MS = 120_000;

/** Resolves after a signal, or after a command such as `skep ui --stop` has stopped the daemon. */
export async function runService(context: Context, service: Service, choice: RunnerChoice): Promise<void> {
  const { host, env, output, interrupts } = context;
  const { clock } = host;
  const { signal, hurry } = interrupts;
  const directory = serviceDirectory(service.kind, env);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // The lock ends with this process.
  await host.files.lock(join(directory, 'service')).catch((error: unknown) => {
    if (!(error instanceof HostError && error.code === 'locked')) throw error;
    const message = `The ${service.kind} is already running as a service. Stop it first, or set SKEP_STATE to another folder.`;
    throw new CliError('already-running', exitCodes.machine, message);
  });
  // Stop a daemon that was started by hand, and drop the records that a power cut has left.
  await stopDaemon(directory, clock, hurry);
  becomeSupervisor(directory);
  try {
    const { url, token } = await ensureDaemon(directory, choice, daemonStartOf(context));
    if (service.kind === 'ring')
      await ensureRing(context, apiClient(host, url, token, signal, directory), service);
    const status = `Control API at ${url}, state in ${directory}`;
    output.result({ url, directory });
    output.line(`The ${service.kind} is serving on ${publicPorts(service)}. ${status}`);
    // systemd listens on a Unix datagram socket, which Node cannot use.
    if (env.NOTIFY_SOCKET) spawnSync('systemd-notify', ['--ready', `--status=${status}`]);
    await superviseDaemon(directory, clock, signal);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    await stopDaemon(directory, clock, hurry);
  }
}

/** Keeps the stored ring if it has the wanted addresses, and waits until all its nodes serve. */
async function ensureRing({ host, interrupts }: Context, api: ApiClient, service: Service): Promise<void> {
  const name = 'ring';
  const limits = { clock: host.clock, signal: interrupts.signal, timeoutMs: TIMEOUT_MS };
  const stored = (await api.listClusters({})).find((cluster) => cluster.name === name);
  const addresses = stored?.nodes
    .filter(({ role }) => role === 'bootstrap')
    .flatMap(({ address }) => address ?? []);
  const isKept =
    stored?.state === 'active' &&
    addresses?.length === service.nodes &&
    addresses.every(
      ({ host, port }) =>
        host === service.host && port >= service.port && port < service.port + service.nodes,
    );
  if (!isKept) {
    if (stored !== undefined) await deleteCluster(api, name, limits);
    await api.createCluster({ body: { name, bootstrap: service.nodes, peers: 0 } });
  }
  const awaited = () => 'the nodes of the ring. Check that no other program uses their ports';
  await until({ ...limits, everyMs: 200, awaited }, async () => {
    const nodes = await api.listNodes({ params: { cluster: name } });
    // After a reboot, the store still says `serving` until the deaths are noticed. Only a report is proof.
    const isReady = nodes.every(
      ({ state, heardAgoMs, held }) => held || (state === 'serving' && heardAgoMs !== undefined),
    );
    return isReady || undefined;
  });
}
