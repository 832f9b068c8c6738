/**
 * Runs the agents of all program nodes of a cluster in one process. A process for each would cost more than most
 * programs do. They are the same agents as everywhere, but they reach their nodes from outside.
 *
 * If this process or one of its helpers dies, all its machines end, and the control API replaces them.
 */
import { once } from 'node:events';
import { closeSync, openSync, writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { AgentConfig } from '@skep/contract';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import { identifyProcess, isAlive } from '@skep/host/process-identity';
import { listenAtFile } from '@skep/host/socket-file';
import { type AgentEnd, isFailure, startAgent } from '../agent.ts';
import { connectHelper, systemFacts } from '../kernel/connect.ts';
import { type NetworkHelper, openKernelNetwork } from '../kernel/kernel-network.ts';
import { createLog, type Log, stackOf } from '../log.ts';
import { claim, hostFor, programParts, readConfig } from '../machine-setup.ts';
import { removeEphemeralData } from '../orphan.ts';
import { assertionFiles } from '../programs/python-scripts.ts';
import type { MachineParts } from '../services/service.ts';
import { fileSharer } from './files.ts';
import { acceptHolder, accessTo, type Holder } from './holder.ts';
import { NameServer } from './name-server.ts';
import { acceptsIn, helperIn, withHttpIn } from './network.ts';

const ROUTER_POLL_MS = 500;

const { clock } = createNodeHost();
const names = new NameServer();
const logs = new Set<Log>();

/** Users read the logs of nodes, so each of them gets the reason. */
function exitAfter(error: unknown): never {
  console.error(error);
  for (const log of logs) log.warn('the process of all agents has failed', { error: stackOf(error) });
  process.exit(1);
}

/**
 * Runs an agent for each holder that connects to the socket at `path`. Prints a line when it listens. Exits when stdin
 * has closed and all agents have ended.
 */
export async function serveHolders(path: string, routerPid: number, nameServer: string): Promise<void> {
  process.on('uncaughtException', exitAfter);
  void assertionFiles().lost.then(exitAfter);
  const helper = await connectHelper(process.pid);
  void helper.lost.then(exitAfter);
  const router = identifyProcess(routerPid)!;
  setInterval(() => {
    if (!isAlive(router) && process.stdin.readable) exitAfter(new Error('The router has ended.'));
  }, ROUTER_POLL_MS);

  const machines = new Set<Promise<unknown>>();
  const server = createServer((socket) => {
    const machine: Promise<unknown> = runMachine(socket)
      .catch(console.error)
      .then(() => {
        socket.destroy();
        machines.delete(machine);
      });
    machines.add(machine);
  });
  await names.listen(nameServer);
  await listenAtFile(server, path);
  console.log('ready');
  flushCompileCache();

  await once(process.stdin.resume(), 'end');
  await Promise.all(machines);
  process.exit(0);
}

async function runMachine(socket: Socket): Promise<void> {
  const holder = await acceptHolder(socket);
  if (holder === undefined) return;
  const configPath = join(holder.folder, 'agent.json');
  const config = readConfig(configPath);
  const log = openLog(join(holder.folder, 'agent.log'));
  const fail = (error: unknown) => {
    log.warn('the agent could not run', { error: stackOf(error) });
    void holder.end(false);
  };
  const host = hostFor(config, fail);
  try {
    if (!(await claim(host.files, configPath, holder.process))) return;
    const helper = await helperIn(holder);
    const end = await runAgent({ holder, helper }, config, host, log).finally(() => helper.close());
    log.info('ended', { reason: end });
    await holder.end(!isFailure(end));
    if (end === 'orphaned') removeEphemeralData(config);
  } catch (error) {
    fail(error);
  } finally {
    await host.close().finally(() => log.close());
  }
}

async function runAgent(
  { holder, helper }: { holder: Holder; helper: NetworkHelper },
  config: AgentConfig,
  host: NodeHost,
  log: Log,
): Promise<AgentEnd> {
  const kernel = await openKernelNetwork(helper, {
    system: systemFacts(),
    address: config.listen.host,
    device: 'eth0',
    apiHosts: ['127.0.0.1', names.address],
    nat: config.nat,
  });
  const access = accessTo(holder, config);
  const own = await programParts(config, access);
  const parts: MachineParts = {
    ...own,
    setHosts(lines) {
      own.setHosts!(lines);
      names.setHosts(config.slot, lines);
    },
    kernel,
    shareFiles: fileSharer(access, config.user, log),
    accepts: (address) => acceptsIn(holder, address),
  };
  const agent = await startAgent({ host: withHttpIn(helper, host, config), log, parts }, config);
  void holder.stopRequested.then(() => agent.stop());
  void holder.ending.then(() => agent.kill());
  return await agent.ended;
}

function openLog(path: string): Log & { close(): void } {
  const file = openSync(path, 'a');
  const log = createLog(clock, (line) => {
    // After the end, the number of the file may belong to another node.
    if (logs.has(log)) writeSync(file, line);
  });
  logs.add(log);
  return {
    ...log,
    close() {
      logs.delete(log);
      closeSync(file);
    },
  };
}
