/** Container settings for a machine: minimal privileges, and limits on memory, CPU, processes and logs. */
import type { AgentConfig } from '@skep/contract';
import { DEFAULT_MEMORY_BYTES } from '@skep/p2p-core/memory-budget';
import type { ContainerCreateOptions } from 'dockerode';
import type { LaunchRequest, MachineRef } from '../../ports/launcher.ts';
import type { ArchiveEntry } from './archive.ts';
import { labels, machineLabels, networkName } from './naming.ts';

export interface ContainerLimits {
  /** The node gets the same number as its memory budget. @default 512 MiB */
  readonly memoryBytes?: number | undefined;
  /** Number of CPU cores, such as 0.5. @default 1 */
  readonly cpus?: number | undefined;
}

/** The user that the image runs as. */
const USER_ID = 10001;
/** Mount point of the slot's volume, which holds the slot's data and one directory per machine. */
export const DISK_DIRECTORY = '/data';
const DATA_DIRECTORY = `${DISK_DIRECTORY}/slot`;
const DEFAULT_CPUS = 1;
const MAX_PROCESSES = 256;
const MAX_LOG_BYTES = '8m';
const OWNER_ONLY = 0o700;

const folderOf = ({ generation, attempt }: MachineRef) => `${generation}.${attempt}`;

export interface ContainerParts {
  readonly owner: string;
  readonly image: string;
  readonly limits: ContainerLimits;
  readonly environment: readonly string[];
  /** Files and directories to mount read-only, at the same paths as on this computer. */
  readonly content: readonly string[];
}

/** Returns the settings for a machine's container. `disk` is the name of the slot's volume. */
export function containerOf(
  { owner, image, limits, environment, content }: ContainerParts,
  { machine, config }: LaunchRequest,
  disk: string,
): ContainerCreateOptions {
  const memoryBytes = limits.memoryBytes ?? DEFAULT_MEMORY_BYTES;
  const network = networkName(machine.clusterUid);
  return {
    Image: image,
    Cmd: ['agent'],
    Hostname: `${machine.slot}-${machine.generation}`,
    Labels: {
      ...machineLabels(owner, machine),
      [labels.clusterName]: config.cluster,
      [labels.disk]: disk,
    },
    Env: [`SKEP_CONFIG=${DISK_DIRECTORY}/${folderOf(machine)}/agent.json`, ...environment],
    NetworkingConfig: {
      EndpointsConfig: { [network]: { IPAMConfig: { IPv4Address: config.listen.host } } },
    },
    HostConfig: {
      NetworkMode: network,
      Mounts: [
        { Type: 'volume', Source: disk, Target: DISK_DIRECTORY },
        ...content.map((path) => ({ Type: 'bind' as const, Source: path, Target: path, ReadOnly: true })),
      ],
      ReadonlyRootfs: true,
      Tmpfs: { '/tmp': 'rw,noexec,nosuid,nodev,size=16m' },
      CapDrop: ['ALL'],
      SecurityOpt: ['no-new-privileges'],
      Memory: memoryBytes,
      // Disable swap, so that a machine that exceeds its memory limit fails immediately.
      MemorySwap: memoryBytes,
      NanoCpus: Math.round((limits.cpus ?? DEFAULT_CPUS) * 1e9),
      PidsLimit: MAX_PROCESSES,
      LogConfig: { Type: 'json-file', Config: { 'max-size': MAX_LOG_BYTES, 'max-file': '2' } },
      RestartPolicy: { Name: 'no' },
    },
  };
}

/** A tombstone is a container that never starts. It takes the machine's name to block a later launch. */
export function tombstoneOf(
  { owner, image }: Pick<ContainerParts, 'owner' | 'image'>,
  machine: MachineRef,
): ContainerCreateOptions {
  return {
    Image: image,
    Labels: { ...machineLabels(owner, machine), [labels.calledOff]: 'true' },
    HostConfig: { NetworkMode: 'none' },
  };
}

/**
 * Returns the files to copy to the machine's disk. They contain the join secret, so only the owner can read
 * them.
 */
export function configFiles(
  { machine, config, ephemeral }: LaunchRequest,
  { memoryBytes }: ContainerLimits,
): ArchiveEntry[] {
  const fullConfig: AgentConfig = {
    ...config,
    dataDirectory: DATA_DIRECTORY,
    memoryBytes,
    ...(ephemeral ? { ephemeralDirectory: DATA_DIRECTORY } : {}),
  };
  const folder = folderOf(machine);
  return [
    { path: 'slot/', mode: OWNER_ONLY, userId: USER_ID },
    { path: `${folder}/`, mode: OWNER_ONLY, userId: USER_ID },
    { path: `${folder}/agent.json`, mode: 0o600, userId: USER_ID, text: JSON.stringify(fullConfig) },
  ];
}

/**
 * Returns the configuration for a Compose container. `disk` is a directory in the shared volume. `memoryBytes` is
 * the container's limit, or 0 if it has none.
 */
export function composeConfig(
  config: LaunchRequest['config'],
  disk: string,
  memoryBytes: number,
): AgentConfig {
  return { ...config, memoryBytes: memoryBytes || undefined, dataDirectory: `${DISK_DIRECTORY}/${disk}` };
}

/** Describes why a container exited. */
export function evidenceOf(end: { exitCode: number; outOfMemory: boolean; memoryBytes: number }): string {
  if (end.outOfMemory)
    return `killed by the kernel: it needed more than its ${Math.round(end.memoryBytes / 1024 ** 2)} MiB of memory`;
  // Docker and the image's init process follow the shell convention: 128 plus the signal number.
  if (end.exitCode === 137) return 'killed by SIGKILL';
  if (end.exitCode === 143) return 'killed by SIGTERM';
  return `exit code ${end.exitCode}`;
}
