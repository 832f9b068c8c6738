#!/usr/bin/env node
import { readFileSync, writeFileSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { dirname, join } from 'node:path';
import { pid } from 'node:process';
import { AgentConfig } from '@skep/contract/cluster/agent';
import { type Files, HostError } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { identifyProcess } from '@skep/host/process-identity';
import { type AgentComponents, startAgent } from './agent.ts';
import { awaitConfig } from './await-config.ts';
import { clusterAddressGroups } from './cluster-network.ts';
import { createLog } from './log.ts';
import { removeEphemeralData } from './orphan.ts';
/**
 * Runs an agent as a process.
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
import { loopDisk } from './programs/disk.ts';
import { imagePrograms } from './programs/image-programs.ts';
import { giveTo, localPrograms } from './programs/node-programs.ts';
import { separateWriters } from './programs/python-scripts.ts';
import { unpack } from './programs/unpack.ts';

const ALREADY_CLAIMED_EXIT_CODE = 17;

/** A separate clock for the log, because the agent's Host is created only after reading the configuration. */
const { clock } = createNodeHost();
const log = createLog(clock, (line) => process.stdout.write(line));

function fail(what: string, error: unknown): never {
  log.warn(what, { error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
  process.exit(1);
}

/** A retried launch can start several processes. Only the one that creates machine.json continues. */
async function claim(files: Files, configPath: string): Promise<void> {
  const record = JSON.stringify(identifyProcess(pid));
  const path = join(dirname(configPath), 'machine.json');
  try {
    await files.createExclusive(path, new TextEncoder().encode(record));
  } catch (error) {
    if (!(error instanceof HostError) || error.code !== 'exists') throw error;
    log.warn('this launch was cancelled or claimed by another process');
    process.exit(ALREADY_CLAIMED_EXIT_CODE);
  }
}

function readConfig(path: string): AgentConfig {
  const written = JSON.parse(readFileSync(path, 'utf8'));
  const listen = { host: process.env.SKEP_ADDRESS, ...written?.listen };
  const parsed = AgentConfig.safeParse({ ...written, listen });
  if (parsed.success) return parsed.data;
  if (written?.listen && !listen.host)
    throw new Error(`${path} has no listen host. Set SKEP_ADDRESS to the machine's IP address.`);
  const [issue] = parsed.error.issues;
  throw new Error(`${path} is not a valid agent configuration: ${issue?.path.join('.')}: ${issue?.message}`);
}

async function waitForConfig(configPath: string): Promise<void> {
  const host = createNodeHost();
  log.info('waiting for a configuration', { path: configPath });
  await awaitConfig(host, configPath);
  await host.close();
}

/** The file is a mount point, so it cannot be replaced. It never shrinks, or a lookup could find it empty. */
function hostsWriter(path: string): (lines: string) => void {
  const original = readFileSync(path, 'latin1');
  let length = 0;
  return (lines) => {
    const text = (lines + original).padEnd(length, '\n');
    length = text.length;
    writeFileSync(path, text, { flag: 'r+', encoding: 'latin1' });
  };
}

/** The parts of the agent that run the user's commands and hold their files. */
async function programParts({
  image,
  user,
  powerCuts,
  dataDirectory,
}: AgentConfig): Promise<Partial<AgentComponents>> {
  // The container of an image already runs as the group's user.
  if (image) return { programs: localPrograms(), groupPrograms: imagePrograms(), separateWriters, unpack };
  const parts = {
    programs: localPrograms(user),
    separateWriters,
    disk: powerCuts && loopDisk(`${dataDirectory}/disk`),
  };
  if (user === undefined) return { ...parts, unpack };
  await giveTo(user, dataDirectory);
  const unpackForUser: typeof unpack = async (pack, id, folder) => {
    await unpack(pack, id, folder);
    await giveTo(user, folder, '--recursive');
  };
  return { ...parts, unpack: unpackForUser };
}

async function main(): Promise<void> {
  const configPath = process.env.SKEP_CONFIG;
  if (configPath === undefined) {
    throw new Error('SKEP_CONFIG must name the agent’s configuration file; a launcher sets it');
  }
  if (process.env.SKEP_AWAIT_CONFIG === '1') await waitForConfig(configPath);
  const config = readConfig(configPath);
  const host = createNodeHost({
    onUncaught: (error) => fail('uncaught error in a Host callback', error),
    memoryBytes: config.memoryBytes,
    ...(config.apiCertificate === undefined ? {} : { trustedCertificates: [config.apiCertificate] }),
    ...(config.apiSocket && {
      socketFile: { origin: new URL(config.apiUrl).origin, path: config.apiSocket },
    }),
    // Network conditions and other clients know a machine by its listen address, so connect from there.
    // A machine with its own network has only one address, which a move can change.
    ...(!config.shapesInKernel && { outgoingHost: config.listen.host }),
    // The peers of a magnet link may be on other computers, which a loopback address cannot reach.
    mayLeaveLoopback: true,
  });
  // This comes first, because the helper ends with the agent only once they are connected.
  const kernel = config.shapesInKernel && (await (await import('./kernel/connect.ts')).connectKernel(config));
  await claim(host.files, configPath);
  const attacks = config.attack && (await import('./attacking-node.ts'));
  const startStrategy =
    (config.strategy ?? config.baseStrategy) && (await import('./strategy/index.ts')).strategyStarter();
  const programs = await programParts(config);
  const setHosts = config.hostsFile === undefined ? undefined : hostsWriter(config.hostsFile);
  const device = process.env.SKEP_INSTANCE_DEVICE;
  const instance = device ? await (await import('./instance-counters.ts')).watchInstance(device) : undefined;
  const addressGroupOf = clusterAddressGroups(config.listen.host);
  const agent = await startAgent(
    { host, log, kernel, instance, addressGroupOf, ...attacks, startStrategy, setHosts, ...programs },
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
  process.exit(end === 'refused' || end === 'failed' ? 1 : 0);
}

process.on('uncaughtException', (error) => fail('uncaught exception', error));
process.on('unhandledRejection', (error) => fail('unhandled rejection', error));
main().catch((error) => fail('the agent could not run', error));
