/** Container settings for a machine: minimal privileges, and limits for Skep's own nodes. */

import { type AgentConfig, EXEC_SCRIPT, PROGRAM_CONTAINER } from '@skep/contract';
import { DEFAULT_MEMORY_BYTES } from '@skep/host/memory-budget';
import {
  DATA_DIRECTORY,
  DISK_MOUNT,
  networkHelperCommand,
  TOOLS_DIRECTORY,
  USER_ID,
  VOLUME_DIRECTORY,
} from '@skep/linux';
import type { ContainerCreateOptions, HostConfig, MountSettings } from 'dockerode';
import { type LaunchRequest, type MachineRef, withSlotHost } from '../../ports/launcher.ts';
import type { ArchiveEntry } from './archive.ts';
import type { Companion } from './companions.ts';
import type { DockerEngine } from './engine.ts';
import { containerName, hostName, labels, machineLabels, networkName } from './naming.ts';

export interface ContainerLimits {
  /** The node gets the same number as its memory budget. @default 512 MiB */
  readonly memoryBytes?: number | undefined;
  /** Number of CPU cores, such as 0.5. @default 1 */
  readonly cpus?: number | undefined;
}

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

/** The names of a slot's volumes. */
export interface SlotVolumes {
  /** Has the agent's own files. */
  readonly own: string;
  /** The disk of a program. */
  readonly disk?: string | undefined;
}

/** Returns the settings for a machine's container. */
export function containerOf(
  parts: ContainerParts,
  request: LaunchRequest,
  volumes: SlotVolumes,
): ContainerCreateOptions {
  const { owner, image, limits, environment } = parts;
  const { machine, config } = request;
  const network = networkName(machine.clusterUid);
  const hostsProgram = config.role === 'program' && config.image === undefined;
  return {
    Image: image,
    Cmd: ['agent'],
    ...stopTimeoutOf(config),
    Hostname: hostName(machine),
    Labels: {
      ...machineLabels(owner, machine),
      [labels.clusterName]: config.cluster,
      [labels.disk]: volumes.own,
      ...(volumes.disk && { [labels.programDisk]: volumes.disk }),
    },
    Env: [`SKEP_CONFIG=${VOLUME_DIRECTORY}/${folderOf(machine)}/agent.json`, ...environment],
    NetworkingConfig: {
      // Docker answers for an alias on the container's loopback device, which no network fault reaches.
      EndpointsConfig: {
        [network]: { IPAMConfig: { IPv4Address: config.listen.host }, Aliases: [machine.slot] },
      },
    },
    HostConfig: {
      NetworkMode: network,
      Mounts: [
        { Type: 'volume', Source: volumes.own, Target: VOLUME_DIRECTORY },
        ...sharedMounts(parts, request, volumes),
      ],
      // A program needs /tmp and /var/tmp on the disk. Its user can write nowhere else in Skep's image.
      ReadonlyRootfs: !hostsProgram,
      Tmpfs: {
        ...(hostsProgram ? sharedMemory : { '/tmp': 'rw,noexec,nosuid,nodev,size=16m' }),
        // The agent's token stays out of the volume that the user's image sees.
        ...(config.image && { [`${DATA_DIRECTORY}/agent`]: `uid=${USER_ID},mode=700,size=1m` }),
      },
      CapDrop: ['ALL'],
      ...confinement(config.role === 'program' ? undefined : limits),
    },
  };
}

/** Docker would allow only 64 MiB. Without a size, the kernel allows half of the memory, as on a machine. */
const sharedMemory = { '/dev/shm': 'rw,exec,nosuid,nodev' };

const stopTimeoutOf = ({ shutdownMs }: LaunchRequest['config']) =>
  shutdownMs === undefined ? {} : { StopTimeout: Math.ceil(shutdownMs / 1_000) };

/** Returns the containers that run beside a machine's agent. */
export async function companionsOf(
  engine: DockerEngine,
  parts: ContainerParts,
  request: LaunchRequest,
  volumes: SlotVolumes,
): Promise<Companion[]> {
  const { image, user, shapesInKernel, role } = request.config;
  const companions: Companion[] = [];
  // An engine that shuts down signals all containers at once. These must last until the agent has stopped the program.
  const endsWithAgent = role === 'program' && { StopSignal: 'SIGCONT', ...stopTimeoutOf(request.config) };
  if (shapesInKernel) {
    const container = {
      ...endsWithAgent,
      Image: parts.image,
      Entrypoint: [...networkHelperCommand],
      User: '0',
      WorkingDir: '/',
      HostConfig: { ReadonlyRootfs: true, CapDrop: ['ALL'], CapAdd: ['NET_ADMIN'], ...confinement({}) },
    };
    companions.push({ name: 'network', container });
  }
  if (image === undefined) return companions;
  const { command, stopSignal, volumes: ofImage } = await engine.programOf(image);
  const container = {
    ...endsWithAgent,
    Image: image,
    ...(user && { User: user }),
    Entrypoint: [`${TOOLS_DIRECTORY}/busybox`, 'sh', `${TOOLS_DIRECTORY}/companion.sh`],
    Cmd: command,
    Env: [`SKEP_VOLUMES=${ofImage.join(':')}`, ...(stopSignal ? [`SKEP_STOP_SIGNAL=${stopSignal}`] : [])],
    // Many images need Docker's default capabilities to change their user. Raw sockets would bypass faults.
    HostConfig: {
      Mounts: sharedMounts(parts, request, volumes),
      Tmpfs: sharedMemory,
      CapDrop: ['NET_RAW'],
      ...confinement(role === 'program' ? undefined : parts.limits),
    },
  };
  return [...companions, { name: PROGRAM_CONTAINER, container }];
}

/** The mounts that the agent and the user's image both have. Docker fills a new volume from Skep's image. */
function sharedMounts(
  { owner, content }: ContainerParts,
  request: LaunchRequest,
  { own, disk }: SlotVolumes,
) {
  const { machine, config } = request;
  const Labels = { [labels.owner]: owner, [labels.cluster]: machine.clusterUid };
  const volume = (Source: string, Target: string, Options = {}): MountSettings => ({
    Type: 'volume',
    Source,
    Target,
    VolumeOptions: { Labels, NoCopy: false, DriverConfig: { Name: 'local', Options } },
  });
  // Unlike a mount of the type tmpfs, this one is the same in all containers. It is empty again when the last one has ended.
  const inMemory = { type: 'tmpfs', device: 'tmpfs', o: `uid=${USER_ID},mode=755` };
  const { secretsDirectory } = config;
  return [
    ...content.map((path): MountSettings => ({ Type: 'bind', Source: path, Target: path, ReadOnly: true })),
    ...(secretsDirectory ? [volume(`${containerName(machine)}-secrets`, secretsDirectory, inMemory)] : []),
    ...(disk ? [volume(disk, DISK_MOUNT)] : []),
    ...(config.image === undefined
      ? []
      : [volume(`${own}-data`, DATA_DIRECTORY), volume(`${containerName(machine)}-tools`, TOOLS_DIRECTORY)]),
  ];
}

/** As in Compose, the containers of a user's program have no `limits`. Skep cannot know what the program needs. */
function confinement(limits: ContainerLimits | undefined): HostConfig {
  return {
    SecurityOpt: ['no-new-privileges'],
    LogConfig: { Type: 'json-file', Config: { 'max-size': MAX_LOG_BYTES, 'max-file': '2' } },
    RestartPolicy: { Name: 'no' },
    ...(limits && resourceLimits(limits)),
  };
}

function resourceLimits({
  memoryBytes = DEFAULT_MEMORY_BYTES,
  cpus = DEFAULT_CPUS,
}: ContainerLimits): HostConfig {
  return {
    Memory: memoryBytes,
    // Disable swap, so that a machine that exceeds its memory limit fails immediately.
    MemorySwap: memoryBytes,
    NanoCpus: Math.round(cpus * 1e9),
    PidsLimit: MAX_PROCESSES,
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
  { machine, config, rules, disk }: LaunchRequest,
  { memoryBytes }: ContainerLimits,
): ArchiveEntry[] {
  const fullConfig: AgentConfig = {
    ...withSlotHost(config),
    dataDirectory: DATA_DIRECTORY,
    ...(disk && { diskDirectory: DISK_MOUNT }),
    memoryBytes,
    // With an image, the directory is a mount point, which the agent cannot remove.
    ...(rules.endsWithControlApi && !config.image ? { ephemeralDirectory: DATA_DIRECTORY } : {}),
  };
  const folder = folderOf(machine);
  return [
    // The user's image may run as any user.
    { path: 'slot/', mode: config.image ? 0o777 : OWNER_ONLY, userId: USER_ID },
    ...(disk ? [{ path: 'disk/', mode: 0o777, userId: USER_ID }] : []),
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
  return {
    ...withSlotHost(config),
    memoryBytes: memoryBytes || undefined,
    dataDirectory: `${VOLUME_DIRECTORY}/${disk}`,
  };
}

/** The start of a command line that runs a command in the container of a program. A pod has the same folders. */
export function execInContainer(hasImage: boolean): string[] {
  return [...(hasImage ? [`${TOOLS_DIRECTORY}/busybox`] : []), 'sh', `${DATA_DIRECTORY}/${EXEC_SCRIPT}`];
}

/** Describes why a container exited. */
export function evidenceOf(end: { exitCode: number; outOfMemory: boolean; memoryBytes: number }): string {
  if (end.outOfMemory && end.memoryBytes === 0)
    return 'killed by the kernel: the computer had no memory left';
  if (end.outOfMemory)
    return `killed by the kernel: it needed more than its ${Math.round(end.memoryBytes / 1024 ** 2)} MiB of memory`;
  // Docker and the image's init process follow the shell convention: 128 plus the signal number.
  if (end.exitCode === 137) return 'killed by SIGKILL';
  if (end.exitCode === 143) return 'killed by SIGTERM';
  return `exit code ${end.exitCode}`;
}
