#!/usr/bin/env node
/**
 * Runs an agent as a process. With `--shared=SOCKET --router=PID --dns=ADDRESS`, it runs many instead: see shared/agents.ts.
 *
 * Environment:
 * - SKEP_CONFIG: path of the AgentConfig file that the launcher writes.
 * - SKEP_ADDRESS: the machine's IP address, if that file has no listen host.
 * - SKEP_INSTANCE_DEVICE: the network device of the EC2 instance. If set, the agent reports the instance's counters.
 * - SKEP_AWAIT_CONFIG=1: wait for that file to appear.
 *
 * Exit codes:
 * - 0: normal exit.
 * - 1: the agent failed or was denied access.
 * - 17: another process has claimed this launch, or the launch was cancelled.
 */
import { flushCompileCache } from 'node:module';
import { parseArgs } from 'node:util';
import { createNodeHost } from '@skep/host/node';
import { identifyProcess } from '@skep/host/process-identity';
import { isFailure, startAgent } from './agent.ts';
import { awaitConfig } from './await-config.ts';
import { clusterAddressGroups } from './cluster-network.ts';
import { createLog, stackOf } from './log.ts';
import { claim, hostFor, programParts, readConfig } from './machine-setup.ts';
import { removeEphemeralData } from './orphan.ts';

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

async function main(): Promise<void> {
  const configPath = process.env.SKEP_CONFIG;
  if (configPath === undefined) {
    throw new Error('SKEP_CONFIG must name the agent’s configuration file; a launcher sets it');
  }
  if (process.env.SKEP_AWAIT_CONFIG === '1') await waitForConfig(configPath);
  const config = readConfig(configPath);
  const host = hostFor(config, (error) => fail('uncaught error in a Host callback', error));
  // This comes first, because the helper ends with the agent only once they are connected.
  const kernel = config.shapesInKernel && (await (await import('./kernel/connect.ts')).connectKernel(config));
  if (!(await claim(host.files, configPath, identifyProcess(process.pid)!))) {
    log.warn('this launch was cancelled or claimed by another process');
    process.exit(ALREADY_CLAIMED_EXIT_CODE);
  }
  const attacks = config.attack && (await import('./attacking-node.ts'));
  const startStrategy =
    (config.strategy ?? config.baseStrategy) && (await import('./strategy/index.ts')).strategyStarter();
  const parts = { ...(await programParts(config)), kernel };
  const device = process.env.SKEP_INSTANCE_DEVICE;
  const instance = device ? await (await import('./instance-counters.ts')).watchInstance(device) : undefined;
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

const text = { type: 'string' } as const;
const { shared, router, dns } = parseArgs({ options: { shared: text, router: text, dns: text } }).values;
if (shared === undefined) {
  process.on('uncaughtException', (error) => fail('uncaught exception', error));
  process.on('unhandledRejection', (error) => fail('unhandled rejection', error));
  main().catch((error) => fail('the agent could not run', error));
} else {
  void import('./shared/agents.ts').then(({ serveHolders }) => serveHolders(shared, Number(router), dns!));
}
