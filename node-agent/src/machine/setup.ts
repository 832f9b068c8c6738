/** Prepares an agent on a real machine. The agent may have its own process, or share one. */

import { readFileSync, writeFileSync } from 'node:fs';
import { mkdir, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { FREEZER_PORT } from '@skep/contract/aws/instance';
import { AgentConfig } from '@skep/contract/cluster/agent';
import { parseIgnoringUnknownFields } from '@skep/contract/stored/unknown-fields';
import { type Files, HostError } from '@skep/host';
import { createNodeHost, type NodeHost, type NodeHostOptions } from '@skep/host/node';
import type { ProcessIdentity } from '@skep/host/process-identity';
import type { KernelTarget, Nat } from '@skep/linux';
import { computerUse, countMemoryKills } from '@skep/linux/computer';
import { giveTo, loopDisk, ownFiles, separateWriters } from '@skep/linux/files';
import {
  commandRunner,
  imagePrograms,
  imageService,
  localPrograms,
  type NodeAccess,
  tarArchives,
} from '@skep/linux/programs';
import type { MachineParts } from '../ports/service.ts';
import { unpack } from './unpack.ts';

/** A retried launch can start several processes. Only the one that creates machine.json gets `true`, and continues. */
export async function claim(files: Files, configPath: string, machine: ProcessIdentity): Promise<boolean> {
  const path = join(dirname(configPath), 'machine.json');
  try {
    await files.createExclusive(path, new TextEncoder().encode(JSON.stringify(machine)));
    return true;
  } catch (error) {
    if (error instanceof HostError && error.code === 'exists') return false;
    throw error;
  }
}

/** Reads the file that the launcher has written. Throws if it is invalid. */
export function readConfig(path: string): AgentConfig {
  const written = JSON.parse(readFileSync(path, 'utf8'));
  const listen = { host: process.env.SKEP_ADDRESS, ...written?.listen };
  const memoryBytes = Number(process.env.SKEP_MEMORY_BYTES) || undefined;
  const parsed = parseIgnoringUnknownFields(AgentConfig, { memoryBytes, ...written, listen });
  if (parsed.success) return parsed.data;
  if (written?.listen && !listen.host)
    throw new Error(`${path} has no listen host. Set SKEP_ADDRESS to the machine's IP address.`);
  const [issue] = parsed.error.issues;
  throw new Error(`${path} is not a valid agent configuration: ${issue?.path.join('.')}: ${issue?.message}`);
}

/** Creates a Host that reaches the machine's control API. */
export function hostFor(
  config: AgentConfig,
  onUncaught: (error: unknown) => void,
  options: NodeHostOptions = {},
): NodeHost {
  return createNodeHost({
    ...options,
    onUncaught,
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
}

/** On AWS, the instance shares the node's address, and must still receive pause faults. */
export const natOf = ({ nat }: AgentConfig): Nat | undefined => nat && { kind: nat, openPort: FREEZER_PORT };

/**
 * Takes the place of a network that could not be set up. The agent then joins its cluster and reports the error. If
 * it only exited, the control API would launch it again and again, and the user would not learn why.
 */
export function brokenNetwork(error: Error): KernelTarget {
  const fail = () => Promise.reject(error);
  return {
    lost: new Promise(() => undefined),
    setConditions: fail,
    setPublicNetwork: fail,
    counters: fail,
    countSent: fail,
    isMulticastOrBroadcast: () => false,
    setPower: fail,
    moveTo: fail,
    resetConnections: fail,
  };
}

/** The file is a mount point, so it cannot be replaced. It never shrinks, or a lookup could find it empty. */
function hostsWriter(path: string): MachineParts['setHosts'] {
  const original = readFileSync(path, 'latin1');
  let written = original;
  return (addresses) => {
    const lines = [...addresses].map(([name, address]) => `${address} ${name}\n`);
    const text = (lines.join('') + original).padEnd(written.length, '\n');
    if (text !== written) writeFileSync(path, text, { flag: 'r+', encoding: 'latin1' });
    written = text;
  };
}

const withoutNamespaces = async () => ({
  '/tmp and all ports': 'they have no namespaces. `skep doctor` says what kernel shaping needs',
});

/** As in `df`, the blocks that are reserved for root do not count. */
async function measureDisk(folder: string) {
  const { blocks, bfree, bavail, bsize } = await statfs(folder);
  const usedBytes = (blocks - bfree) * bsize;
  return {
    usedBytes,
    totalBytes: usedBytes + bavail * bsize,
    problem: process.env.SKEP_DISK_PROBLEM || undefined,
  };
}

/** An image may run as any user, and may change its user. So all users of its container can read the files, as with Docker's secrets. */
async function writeSecrets(
  { secretsDirectory, image, user }: AgentConfig,
  files: ReadonlyMap<string, Uint8Array>,
) {
  await mkdir(secretsDirectory!, { recursive: true, mode: 0o700 });
  for (const [name, value] of files)
    await writeFile(join(secretsDirectory!, name), value, { mode: image ? 0o444 : 0o400 });
  if (user !== undefined && image === undefined) await giveTo(user, secretsDirectory!, '--recursive');
}

function awsVariables(): Record<string, string> {
  const entries = Object.entries(process.env).filter(([name]) => name.startsWith('AWS_'));
  return Object.fromEntries(entries) as Record<string, string>;
}

/** The parts that run the user's commands and hold their files. An agent outside its node needs `access`. */
export async function programParts(config: AgentConfig, access?: NodeAccess): Promise<MachineParts> {
  const { image, user, powerCuts, diskGiB = 0, dataDirectory, diskDirectory, hostsFile } = config;
  const disk = powerCuts && loopDisk(`${dataDirectory}/disk`, diskGiB, access);
  // Only the process runner has that socket.
  const isOnProcesses = config.apiSocket !== undefined;
  const common = {
    separateWriters,
    separateFolders: isOnProcesses ? withoutNamespaces : undefined,
    computerUse: () => computerUse(isOnProcesses),
    countMemoryKills,
    measureDisk:
      diskDirectory === undefined ? undefined : () => measureDisk(disk?.mountedAt ?? diskDirectory),
    unpack,
    stageFiles: ownFiles(`${dataDirectory}/next-files`),
    images: config.imageSocket === undefined ? undefined : imageService(config.imageSocket),
    writeSecrets: (files: ReadonlyMap<string, Uint8Array>) => writeSecrets(config, files),
    archives: tarArchives(dataDirectory, image !== undefined, diskDirectory),
    runCommand: commandRunner(dataDirectory, image !== undefined),
    setHosts: hostsFile === undefined ? undefined : hostsWriter(hostsFile),
  };
  // The container of an image already runs as the group's user.
  if (image) return { ...common, programs: localPrograms(), groupPrograms: imagePrograms() };
  const programs = localPrograms(user, access);
  const accountVariables = config.serviceAccount === undefined ? undefined : awsVariables();
  const parts = { ...common, programs, groupPrograms: programs, disk, accountVariables };
  if (user === undefined) return parts;
  // The slot's previous machine may have had another user.
  await giveTo(user, dataDirectory, '--recursive');
  const unpackForUser: typeof unpack = async (pack, id, folder) => {
    await unpack(pack, id, folder);
    await giveTo(user, folder, '--recursive');
  };
  return { ...parts, unpack: unpackForUser };
}
