/**
 * The containers of a node. Docker, Kubernetes and AWS each translate this description, and decide only where its folders come from.
 * As in a pod, the containers share one network.
 */
import {
  BUSYBOX,
  DATA_DIRECTORY,
  DISK_MOUNT,
  IMAGE_DATA_DIRECTORY,
  IMAGE_DISK_MOUNT,
  TOOLS_DIRECTORY,
  VOLUME_DIRECTORY,
  VOLUMES_FOLDER,
  volumeFolderOf,
} from './container-layout.ts';

/**
 * - `own`: the agent's files. It contains `slot`, unless that has its own mount.
 * - `slot`: the files that the agent shares with a group's image.
 * - `disk`: the program's disk, which outlives the machine.
 * - `tools`: a copy of that folder of Skep's image.
 * - `secrets`: a folder in memory, which all containers share.
 * - `token`: a folder in memory that only the agent has.
 * - `hosts`: a file with the names of the nodes.
 */
export type NodeFolder = 'own' | 'slot' | 'disk' | 'tools' | 'secrets' | 'token' | 'hosts';

export interface NodeMount {
  readonly folder: NodeFolder;
  /** Set if only this part of the folder is mounted. */
  readonly subPath?: string;
  readonly target: string;
  readonly isReadOnly?: true;
}

export interface NodeContainer {
  readonly name: 'agent' | 'network' | 'volumes' | 'program';
  readonly image: string;
  /** Replaces the image's entry point. */
  readonly entrypoint?: readonly string[];
  readonly args: readonly string[];
  /** Replaces the image's user. */
  readonly user?: string | undefined;
  readonly workingDirectory?: string;
  readonly variables: Readonly<Record<string, string>>;
  readonly mounts: readonly NodeMount[];
  readonly capabilities: { readonly drop: readonly string[]; readonly add?: readonly string[] };
  /** Whether the user's program runs here. Such a container can write to /tmp, and has as much shared memory as a machine. */
  readonly runsUserCode: boolean;
}

export interface NodeContainers {
  /** The paths for the agent's configuration. */
  readonly paths: { readonly dataDirectory: string; readonly diskDirectory?: string };
  readonly agent: NodeContainer;
  /** Applies network faults in the kernel. */
  readonly network?: NodeContainer;
  /** Creates the folders for the image's `VOLUME`s. It must have ended before `program` is created. */
  readonly volumes?: NodeContainer;
  /** The group's image. It idles until the agent starts a command in it. */
  readonly program?: NodeContainer;
}

/** The parts of an agent's configuration that decide its containers. */
export interface NodeSettings {
  readonly role: string;
  readonly image?: string | undefined;
  readonly user?: string | undefined;
  /** The folders that the group lists in addition to the image's `VOLUME`s. */
  readonly volumes?: readonly string[] | undefined;
  readonly shapesInKernel?: true | undefined;
  readonly secretsDirectory?: string | undefined;
}

/** What a group's image declares. */
export interface ImageFacts {
  /** Its `ENTRYPOINT` and its `CMD`. */
  readonly command?: readonly string[] | undefined;
  readonly stopSignal?: string | undefined;
  readonly volumes?: readonly string[] | undefined;
}

export interface NodeParts {
  readonly skepImage: string;
  readonly hasDisk: boolean;
  /** On AWS, only the instance can read the image. skep-images.py adds there what follows from these facts. */
  readonly facts?: ImageFacts | undefined;
}

const noCapabilities = { drop: ['ALL'] };
/** Many images need the default capabilities to change their user. Raw sockets would bypass the faults and the firewall. */
const imageCapabilities = { drop: ['NET_RAW'] };

/** Runs the network helper in a container of Skep's image. */
const networkHelperCommand = ['python3', '-BIS', '/skep/skep-network-helper'] as const;

const mountsIf = (condition: unknown, folder: NodeFolder, ...targets: string[]): NodeMount[] =>
  condition ? targets.map((target) => ({ folder, target })) : [];

export function describeContainers(settings: NodeSettings, parts: NodeParts): NodeContainers {
  const { role, image, shapesInKernel, secretsDirectory } = settings;
  const { skepImage, hasDisk } = parts;
  const dataDirectory = image ? IMAGE_DATA_DIRECTORY : DATA_DIRECTORY;
  const diskDirectory = image ? IMAGE_DISK_MOUNT : DISK_MOUNT;
  // A program's data can contain the paths below /data, so a node with an image has those too.
  const shared = [
    ...mountsIf(image, 'tools', TOOLS_DIRECTORY),
    ...mountsIf(image, 'slot', DATA_DIRECTORY, IMAGE_DATA_DIRECTORY),
    ...mountsIf(hasDisk, 'disk', ...new Set([DISK_MOUNT, diskDirectory])),
    ...mountsIf(secretsDirectory, 'secrets', secretsDirectory!),
    ...mountsIf(role === 'program', 'hosts', '/etc/hosts'),
  ];
  const agent: NodeContainer = {
    name: 'agent',
    image: skepImage,
    args: ['agent'],
    variables: {},
    mounts: [
      { folder: 'own', target: VOLUME_DIRECTORY },
      ...shared,
      // The agent's token stays out of the folder that the user's image sees.
      ...mountsIf(image, 'token', `${dataDirectory}/agent`),
    ],
    capabilities: noCapabilities,
    runsUserCode: role === 'program' && image === undefined,
  };
  const network: NodeContainer = {
    name: 'network',
    image: skepImage,
    entrypoint: networkHelperCommand,
    args: [],
    user: '0',
    workingDirectory: '/',
    variables: {},
    mounts: [],
    capabilities: { ...noCapabilities, add: ['NET_ADMIN'] },
    runsUserCode: false,
  };
  return {
    paths: { dataDirectory, ...(hasDisk && { diskDirectory }) },
    agent,
    ...(shapesInKernel && { network }),
    ...(image !== undefined && imageContainers({ ...settings, image }, parts, shared)),
  };
}

function imageContainers(
  { image, user, volumes: listed = [] }: NodeSettings & { readonly image: string },
  { hasDisk, facts = {} }: NodeParts,
  shared: readonly NodeMount[],
): Pick<NodeContainers, 'volumes' | 'program'> {
  const { command = [], stopSignal, volumes: declared = [] } = facts;
  const paths = keptVolumes([...declared, ...listed]);
  const isHidden = ({ target }: NodeMount) => target.startsWith('/data/') && paths.includes('/data');
  const mounts = shared
    .filter((mount) => !isHidden(mount))
    // The image could otherwise send the agent, with its token, to a false control API.
    .map((mount): NodeMount => (mount.folder === 'hosts' ? { ...mount, isReadOnly: true } : mount));
  const folder = hasDisk ? 'disk' : 'slot';
  const ofVolumes = paths.map(
    (target): NodeMount => ({ folder, subPath: `${VOLUMES_FOLDER}/${volumeFolderOf(target)}`, target }),
  );
  const common = { image, user, capabilities: imageCapabilities, runsUserCode: true };
  const program: NodeContainer = {
    ...common,
    name: 'program',
    entrypoint: [BUSYBOX, 'sh', `${TOOLS_DIRECTORY}/companion.sh`],
    args: command,
    variables: stopSignal ? { SKEP_STOP_SIGNAL: stopSignal } : {},
    mounts: [...mounts, ...ofVolumes],
  };
  const root = hasDisk ? IMAGE_DISK_MOUNT : IMAGE_DATA_DIRECTORY;
  const volumes: NodeContainer = {
    ...common,
    name: 'volumes',
    entrypoint: [BUSYBOX, 'sh', `${TOOLS_DIRECTORY}/volumes.sh`],
    args: ['create', root, ...paths.flatMap((path) => [path, volumeFolderOf(path)])],
    variables: {},
    mounts: [
      { folder: 'tools', target: TOOLS_DIRECTORY },
      { folder, target: root },
    ],
  };
  return { program, ...(paths.length > 0 && { volumes }) };
}

/** Gives each path one spelling. Images with systemd declare /sys/fs/cgroup, which holds no data. */
function keptVolumes(paths: readonly string[]): string[] {
  const plain = paths.map(
    (path) =>
      `/${path
        .split('/')
        .filter((part) => !/^\.{0,2}$/.test(part))
        .join('/')}`,
  );
  return [...new Set(plain)].filter((path) => !/^\/((proc|sys|dev)(\/|$)|$)/.test(path)).sort();
}
