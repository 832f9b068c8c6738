/** Translates the containers of a node into Docker's settings. Skep's own nodes get limits. */

import { type AgentConfig, EXEC_SCRIPT } from '@skep/contract';
import { DEFAULT_MEMORY_BYTES } from '@skep/host/memory-budget';
import {
  BUSYBOX,
  DATA_DIRECTORY,
  describeContainers,
  IMAGE_DATA_DIRECTORY,
  type ImageFacts,
  type NodeContainer,
  type NodeMount,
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

const containersOf = (skepImage: string, { config, disk }: LaunchRequest, facts?: ImageFacts) =>
  describeContainers(config, { skepImage, hasDisk: disk !== undefined, facts });

/** Returns the settings for a machine's container. */
export function containerOf(
  parts: ContainerParts,
  request: LaunchRequest,
  volumes: SlotVolumes,
): ContainerCreateOptions {
  const { owner, image, environment } = parts;
  const { machine, config } = request;
  const network = networkName(machine.clusterUid);
  const agent = translate(containersOf(image, request).agent, { parts, request, volumes });
  return {
    ...agent,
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
    HostConfig: { ...agent.HostConfig, NetworkMode: network },
  };
}

const stopTimeoutOf = ({ shutdownMs }: LaunchRequest['config']) =>
  shutdownMs === undefined ? {} : { StopTimeout: Math.ceil(shutdownMs / 1_000) };

/** Returns the containers that run beside a machine's agent, and the one that must run before. The slot's volumes must exist. */
export async function companionsOf(
  engine: DockerEngine,
  parts: ContainerParts,
  request: LaunchRequest,
  volumes: SlotVolumes,
): Promise<{ companions: Companion[]; preparation: ContainerCreateOptions | undefined }> {
  const { config } = request;
  const facts = config.image === undefined ? undefined : await engine.programOf(config.image);
  const containers = containersOf(parts.image, request, facts);
  const volumesPath = containers.volumes && (await engine.volumePath(volumes.disk ?? slotVolume(volumes)));
  const machine = { parts, request, volumes, volumesPath };
  // An engine that shuts down signals all containers at once. These must last until the agent has stopped the program.
  const endsWithAgent = config.role === 'program' && { StopSignal: 'SIGCONT', ...stopTimeoutOf(config) };
  const companions = [containers.network, containers.program]
    .filter((container) => container !== undefined)
    .map((container) => ({
      name: container.name,
      container: { ...endsWithAgent, ...translate(container, machine) },
    }));
  return { companions, preparation: containers.volumes && translate(containers.volumes, machine) };
}

interface Machine {
  readonly parts: ContainerParts;
  readonly request: LaunchRequest;
  readonly volumes: SlotVolumes;
  /** The place on the engine's computer of the volume that has the image's `VOLUME`s. */
  readonly volumesPath?: string | undefined;
}

function translate(container: NodeContainer, machine: Machine): ContainerCreateOptions {
  const { name, image, entrypoint, args, user, workingDirectory, variables, mounts } = container;
  const { capabilities, runsUserCode } = container;
  const { parts, request } = machine;
  const content = name === 'network' ? [] : parts.content;
  const inMemory = mounts.filter(({ folder }) => folder === 'token');
  // As in Compose, the containers of a user's program have no limits. Skep cannot know what the program needs.
  const limitsOfNode = request.config.role === 'program' ? undefined : parts.limits;
  const limits = name === 'network' ? {} : limitsOfNode;
  return {
    Image: image,
    ...(entrypoint && { Entrypoint: [...entrypoint] }),
    Cmd: [...args],
    ...(user && { User: user }),
    ...(workingDirectory && { WorkingDir: workingDirectory }),
    Env: Object.entries(variables).map((pair) => pair.join('=')),
    HostConfig: {
      Mounts: [
        ...content.map(
          (path): MountSettings => ({ Type: 'bind', Source: path, Target: path, ReadOnly: true }),
        ),
        ...mounts.flatMap((mount) => mountOf(mount, machine) ?? []),
      ],
      ReadonlyRootfs: !runsUserCode,
      Tmpfs: {
        // Docker would allow only 64 MiB of shared memory. Without a size, the kernel allows half of the memory, as on a machine.
        ...(runsUserCode
          ? { '/dev/shm': 'rw,exec,nosuid,nodev' }
          : { '/tmp': 'rw,noexec,nosuid,nodev,size=16m' }),
        ...Object.fromEntries(inMemory.map(({ target }) => [target, `uid=${USER_ID},mode=700,size=1m`])),
      },
      CapDrop: capabilities.drop,
      CapAdd: capabilities.add,
      SecurityOpt: ['no-new-privileges'],
      LogConfig: { Type: 'json-file', Config: { 'max-size': MAX_LOG_BYTES, 'max-file': '2' } },
      RestartPolicy: { Name: 'no' },
      ...(limits && resourceLimits(limits)),
    },
  };
}

/** Each machine has its own volume for these folders. */
export const foldersOfMachine = ['tools', 'secrets'] as const;

const slotVolume = ({ own }: SlotVolumes) => `${own}-data`;

/** Docker itself knows the names of the nodes, so `hosts` needs no mount. It fills a new volume from Skep's image. */
function mountOf({ folder, subPath, target }: NodeMount, machine: Machine): MountSettings | undefined {
  const { parts, request, volumes, volumesPath } = machine;
  // Only Docker 26 and later can mount a part of a volume.
  if (subPath !== undefined) return { Type: 'bind', Source: `${volumesPath}/${subPath}`, Target: target };
  if (folder === 'hosts' || folder === 'token') return undefined;
  const ofMachine = `${containerName(request.machine)}-${folder}`;
  const names = { ...volumes, slot: slotVolume(volumes), tools: ofMachine, secrets: ofMachine };
  // Unlike a mount of the type tmpfs, this one is the same in all containers. It is empty again when the last one has ended.
  const Options: Record<string, string> =
    folder === 'secrets' ? { type: 'tmpfs', device: 'tmpfs', o: `uid=${USER_ID},mode=755` } : {};
  const Labels = { [labels.owner]: parts.owner, [labels.cluster]: request.machine.clusterUid };
  return {
    Type: 'volume',
    Source: names[folder]!,
    Target: target,
    VolumeOptions: { Labels, NoCopy: false, DriverConfig: { Name: 'local', Options } },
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
export function configFiles(request: LaunchRequest, { image, limits }: ContainerParts): ArchiveEntry[] {
  const { machine, config, rules, disk } = request;
  const fullConfig: AgentConfig = {
    ...withSlotHost(config),
    ...containersOf(image, request).paths,
    memoryBytes: limits.memoryBytes,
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
  return hasImage
    ? [BUSYBOX, 'sh', `${IMAGE_DATA_DIRECTORY}/${EXEC_SCRIPT}`]
    : ['sh', `${DATA_DIRECTORY}/${EXEC_SCRIPT}`];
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
