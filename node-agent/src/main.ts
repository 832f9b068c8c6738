#!/usr/bin/env -S node --max-semi-space-size=1
// Without that flag, V8 frees buffers so late that a long transfer takes over 100 MB more.
/**
 * Runs an agent as a process. With `--holders`, it runs many instead: see machine/many-agents.ts.
 *
 * Environment:
 * - SKEP_CONFIG: path of the AgentConfig file that the launcher writes.
 * - SKEP_ADDRESS: the machine's IP address, if that file has no listen host.
 * - SKEP_MEMORY_BYTES: the limit for the memory of its program, if that file has none.
 * - SKEP_DISK_PROBLEM: why the file system of its disk could not grow.
 * - SKEP_INSTANCE_DEVICE: the network device of the EC2 instance. If set, the agent reports the instance's counters.
 * - SKEP_INSTANCE_SERVICES: host names, separated by commas, that the instance must reach during a fault.
 * - SKEP_AWAIT_CONFIG=1: wait for that file to appear.
 *
 * Exit codes:
 * - 0: normal exit.
 * - 1: the agent failed or was denied access.
 * - 17: another process has claimed this launch, or the launch was cancelled.
 */
import { flushCompileCache } from 'node:module';
import type { AgentConfig } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { identifyProcess } from '@skep/host/process-identity';
import { isFailure, startAgent } from './agent/agent.ts';
import { createLog, stackOf } from './basics/log.ts';
import { awaitConfig } from './machine/await-config.ts';
import { clusterAddressGroups } from './machine/cluster-network.ts';
import { removeEphemeralData } from './machine/orphan.ts';
import { brokenNetwork, claim, hostFor, natOf, programParts, readConfig } from './machine/setup.ts';

const ALREADY_CLAIMED_EXIT_CODE = 17;

/** A separate clock for the log, because the agent's Host is created only after reading the configuration. */
const { clock } = createNodeHost();
const log = createLog(clock, (line) => process.stdout.write(line));

function fail(what: string, error: unknown): never {
  log.warn(what, { error: stackOf(error) });
  process.exit(1);
}

async function waitForConfig(configPath: string): Promise<void> {
  const host = createNodeHost();
  log.info('waiting for a configuration', { path: configPath });
  await awaitConfig(host, configPath);
  await host.close();
}

async function openNetwork(config: AgentConfig) {
  const { connectKernel } = await import('@skep/linux/network');
  // The agent shapes its link to the control API itself.
  const exemptHost = new URL(config.apiUrl).hostname;
  return connectKernel({
    address: config.listen.host,
    exemptHost,
    services: process.env.SKEP_INSTANCE_SERVICES?.split(','),
    ranges: config.nodeRanges,
    nat: natOf(config),
  }).catch(brokenNetwork);
}

async function main(): Promise<void> {
  const configPath = process.env.SKEP_CONFIG;
  if (configPath === undefined) {
    throw new Error('SKEP_CONFIG must name the agent’s configuration file; a launcher sets it');
  }
  if (process.env.SKEP_AWAIT_CONFIG === '1') await waitForConfig(configPath);
  const config = readConfig(configPath);
  const host = hostFor(config, (error) => fail('uncaught error in a Host callback', error));
  // This comes first, because the helper ends with the agent only once they are connected.
  const kernel = config.shapesInKernel && (await openNetwork(config));
  if (!(await claim(host.files, configPath, identifyProcess(process.pid)!))) {
    log.warn('this launch was cancelled or claimed by another process');
    process.exit(ALREADY_CLAIMED_EXIT_CODE);
  }
  // This agent shares its data folder with a user's image, which may run as any user and writes into that folder.
  if (config.image) process.umask(0);
  const attacks = config.attack && (await import('./agent/attacking-node.ts'));
  const startStrategy =
    (config.strategy ?? config.baseStrategy) && (await import('./strategy/index.ts')).strategyStarter();
  const parts = { ...(await programParts(config)), kernel };
  // On processes, the nodes may share this computer's ports.
  if (config.role === 'program' && config.apiSocket === undefined)
    await (await import('./machine/port-relay.ts')).serveRelay(config.listen.host);
  const device = process.env.SKEP_INSTANCE_DEVICE;
  const instance = device
    ? await (await import('./machine/instance-counters.ts')).watchInstance(device)
    : undefined;
  const addressGroupOf = clusterAddressGroups(config.listen.host);
  const agent = await startAgent(
    { host, log, parts, instance, addressGroupOf, ...attacks, startStrategy },
    config,
  );
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => agent.stop());
  // Write the compile cache now, so that later machines start faster. Node normally writes it on exit, but
  // not if the process is killed.
  flushCompileCache();
  const end = await agent.ended;
  log.info('ended', { reason: end });
  if (end === 'orphaned') removeEphemeralData(config);
  await host.close();
  process.exit(isFailure(end) ? 1 : 0);
}

const [mode, ...args] = process.argv.slice(2);
if (mode === '--holders') {
  void import('./machine/many-agents.ts').then(({ runManyAgents }) => runManyAgents(args));
} else {
  process.on('uncaughtException', (error) => fail('uncaught exception', error));
  process.on('unhandledRejection', (error) => fail('unhandled rejection', error));
  main().catch((error) => fail('the agent could not run', error));
}
