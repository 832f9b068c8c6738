/** Prepares an agent on a real machine. The agent may have its own process, or share one. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { AgentConfig } from '@skep/contract/cluster/agent';
import { type Files, HostError } from '@skep/host';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import type { ProcessIdentity } from '@skep/host/process-identity';
import { loopDisk } from './programs/disk.ts';
import { imagePrograms } from './programs/image-programs.ts';
import { giveTo, localPrograms, type NodeAccess } from './programs/node-programs.ts';
import { separateWriters } from './programs/python-scripts.ts';
import { unpack } from './programs/unpack.ts';
import type { MachineParts } from './services/service.ts';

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
  const parsed = AgentConfig.safeParse({ ...written, listen });
  if (parsed.success) return parsed.data;
  if (written?.listen && !listen.host)
    throw new Error(`${path} has no listen host. Set SKEP_ADDRESS to the machine's IP address.`);
  const [issue] = parsed.error.issues;
  throw new Error(`${path} is not a valid agent configuration: ${issue?.path.join('.')}: ${issue?.message}`);
}

/** Creates a Host that reaches the machine's control API. */
export function hostFor(config: AgentConfig, onUncaught: (error: unknown) => void): NodeHost {
  return createNodeHost({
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

/** The parts that run the user's commands and hold their files. An agent outside its node needs `access`. */
export async function programParts(config: AgentConfig, access?: NodeAccess): Promise<MachineParts> {
  const { image, user, powerCuts, dataDirectory, hostsFile } = config;
  const common = {
    separateWriters,
    unpack,
    setHosts: hostsFile === undefined ? undefined : hostsWriter(hostsFile),
  };
  // The container of an image already runs as the group's user.
  if (image) return { ...common, programs: localPrograms(), groupPrograms: imagePrograms() };
  const programs = localPrograms(user, access);
  const disk = powerCuts && loopDisk(`${dataDirectory}/disk`, access);
  const parts = { ...common, programs, groupPrograms: programs, disk };
  if (user === undefined) return parts;
  await giveTo(user, dataDirectory);
  const unpackForUser: typeof unpack = async (pack, id, folder) => {
    await unpack(pack, id, folder);
    await giveTo(user, folder, '--recursive');
  };
  return { ...parts, unpack: unpackForUser };
}
