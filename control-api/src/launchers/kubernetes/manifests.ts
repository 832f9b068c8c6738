/** Translates the containers of a node into a pod and a secret. Without kernel shaping and `keepsUser`, the pod meets the `restricted` standard. */

import { isFixedImage } from '@skep/contract';
import {
  BUSYBOX,
  DISK_MOUNT,
  describeContainers,
  type NodeContainer,
  type NodeFolder,
  TOOLS_DIRECTORY,
  USER_ID,
  VOLUME_DIRECTORY,
} from '@skep/linux';
import * as z from 'zod';
import type { LaunchRequest, MachineRef } from '../../ports/launcher.ts';
import { containerName, hostName, labels, machineLabels } from '../docker/naming.ts';
import { MEMORY_ADVICE, type Pod } from './status.ts';

const memorySize = /^([\d.]+)(?:([kKMGT])(i?))?$/;
const Texts = z.record(z.string(), z.string());
const Amounts = z.record(z.string(), z.coerce.string());

/** The user's settings for the pods of all nodes. Kubernetes checks their details. */
export const PodSettings = z.strictObject({
  imagePullPolicy: z.string().optional(),
  groupImagePullPolicy: z.string().optional(),
  imagePullSecrets: z.array(z.unknown()).optional(),
  labels: Texts.optional(),
  annotations: Texts.optional(),
  priorityClassName: z.string().optional(),
  diskLimit: z.string().optional(),
  storageClassName: z.string().optional(),
  nodeSelector: Texts.optional(),
  tolerations: z.array(z.unknown()).optional(),
  resources: z.strictObject({
    requests: Amounts.optional(),
    limits: Amounts.refine(({ memory = '' }) => memorySize.test(memory), 'set a memory limit such as 512Mi'),
  }),
});

export interface PodParts {
  /** The Helm release. Several releases can share a namespace. */
  readonly release: string;
  readonly image: string;
  readonly pod: z.infer<typeof PodSettings>;
  /** More environment variables for the agents. */
  readonly environment?: Readonly<Record<string, string>>;
}

const CONFIG = `${VOLUME_DIRECTORY}/agent.json`;
/** Kubernetes' own /etc/hosts belongs to root. The pod of a program has a copy, to which the agent adds names. */
const HOSTS_FILE = '/etc/hosts';
export const DISK_LOCK = `${DISK_MOUNT}/lock`;
/**
 * After a deletion by force, the old pod may still run, and some storage lets both pods mount the claim. The agent holds this lock
 * until it ends. A file system without locks gives another exit code, and the agent then starts anyway.
 */
const LOCK_DISK = `exec 9>>${DISK_LOCK}; flock --nonblock --conflict-exit-code 75 9
[ $? != 75 ] || { printf 'an earlier pod still uses its disk' >/dev/termination-log; exit 1; }
`;
const confined = {
  runAsNonRoot: true,
  runAsUser: USER_ID,
  runAsGroup: USER_ID,
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ['ALL'] },
};

/**
 * By default, Kubernetes evicts the pods of a silent node after five minutes. That is too slow for healing. But the node may only be
 * cut off, so a program with data must not be evicted at all.
 */
const silentNodeTolerations = ({ config, rules }: LaunchRequest) =>
  ['unreachable', 'not-ready'].map((state) => ({
    key: `node.kubernetes.io/${state}`,
    operator: 'Exists',
    effect: 'NoExecute',
    ...((!rules.protectsNodes || config.role !== 'program') && { tolerationSeconds: 0 }),
  }));

/**
 * By default, Karpenter evicts any pod when it packs its nodes, and the Cluster Autoscaler evicts no pod of Skep. A pod starts as one
 * that must stay. budgets.ts lets both move it while its group has a budget.
 */
export const autoscalerAnnotations = (mayMove: boolean) => ({
  'karpenter.sh/do-not-disrupt': String(!mayMove),
  'cluster-autoscaler.kubernetes.io/safe-to-evict': String(mayMove),
});

/** The grace period of a machine's pod. */
export const shutdownMsOf = ({ config }: LaunchRequest): number => config.shutdownMs ?? 5_000;

export const networkRequests = { cpu: '10m', memory: '16Mi' };

/** The number behind a quantity of Kubernetes, such as `50m` or `512Mi`. */
export function amountOf(quantity: string): number {
  if (quantity.endsWith('m')) return Number.parseFloat(quantity) / 1000;
  const [, amount = quantity, prefix, isBinary] = memorySize.exec(quantity) ?? [];
  const power = prefix === undefined ? 0 : 'KMGT'.indexOf(prefix.toUpperCase()) + 1;
  return Number(amount) * (isBinary ? 1024 : 1000) ** power;
}

export const memoryBytesOf = ({ pod }: PodParts): number =>
  Math.round(amountOf(pod.resources.limits.memory!));

/**
 * Kubernetes deletes the object together with the secret `ownerUid`, which belongs to the release. `kubectl drain` refuses a pod
 * without a controller, because nothing would replace it. Skep does, so that secret also stands for Skep as the controller.
 */
export const ownersOf = (release: string, ownerUid: string, isController = false) => [
  {
    apiVersion: 'v1',
    kind: 'Secret',
    name: release,
    uid: ownerUid,
    ...(isController && { controller: true }),
  },
];

export const GROUP_LABEL = 'skep.group';

export const groupLabels = (clusterUid: string, group: string) => ({
  [labels.cluster]: clusterUid,
  [GROUP_LABEL]: group,
});

export function metadataOf({ release }: PodParts, machine: MachineRef, ownerUid: string) {
  return {
    name: containerName(machine),
    labels: { [labels.owner]: release, [labels.cluster]: machine.clusterUid, [labels.slot]: machine.slot },
    // A token is too long for a label.
    annotations: machineLabels(release, machine),
    ownerReferences: ownersOf(release, ownerUid),
  };
}

/** The configuration's key is the UID of its pod, so a second pod of the same name could not start. */
export function secretDataOf(parts: PodParts, request: LaunchRequest, pod: Pod) {
  const { config } = request;
  const paths = {
    ...containersOf(parts, request).paths,
    hostsFile: config.role === 'program' ? HOSTS_FILE : undefined,
  };
  const program = pod.spec.initContainers?.find(({ name }) => name === 'program');
  const user = program?.securityContext?.runAsUser !== undefined && { replacesUser: true };
  const memory = { memoryBytes: memoryBytesOf(parts), memoryAdvice: MEMORY_ADVICE };
  return { [pod.metadata.uid]: JSON.stringify({ ...config, ...paths, ...user, ...memory }) };
}

/** A request with a `disk` needs the name of its claim. */
export type PodRequest = LaunchRequest & { readonly claimName?: string | undefined };

function containersOf({ image: skepImage }: PodParts, { config, disk }: LaunchRequest) {
  const { imageCommand: command, imageStopSignal: stopSignal, imageVolumes: volumes } = config;
  return describeContainers(config, {
    skepImage,
    hasDisk: disk !== undefined,
    facts: { command, stopSignal, volumes },
  });
}

/** The name of the pod's volume for each folder. */
const volumeNames: Record<NodeFolder, string> = {
  own: 'disk',
  slot: 'slot',
  disk: 'claim',
  tools: 'tools',
  secrets: 'memory',
  token: 'token',
  hosts: 'hosts',
};

const mount = (name: string, mountPath: string) => ({ name, mountPath });
const envOf = (variables: Readonly<Record<string, string>>) =>
  Object.entries(variables).map(([name, value]) => ({ name, value }));
/** Kubernetes would replace $(NAME) and $$ in these words, unless each dollar sign is doubled. */
const literal = (words: readonly string[]) => words.map((word) => word.split('$').join('$$'));

function pullPolicyOf({ image: skepImage, pod }: PodParts, image: string): string | undefined {
  if (image === skepImage) return pod.imagePullPolicy;
  // For a tag, a Kubernetes node must ask the registry. It would otherwise run its old copy of an image that was built again.
  return isFixedImage(image) && pod.groupImagePullPolicy !== 'Never'
    ? 'IfNotPresent'
    : pod.groupImagePullPolicy;
}

function securityOf({ name, user, capabilities }: NodeContainer, keepsUser: boolean) {
  if (name === 'agent') return confined;
  if (name === 'network') return { ...confined, runAsNonRoot: false, runAsUser: Number(user), capabilities };
  return keepsUser
    ? { allowPrivilegeEscalation: false, capabilities }
    : { ...confined, readOnlyRootFilesystem: false };
}

function translate(parts: PodParts, container: NodeContainer, keepsUser: boolean) {
  const { name, image, entrypoint, args, workingDirectory, variables, mounts, runsUserCode } = container;
  return {
    name,
    image,
    imagePullPolicy: pullPolicyOf(parts, image),
    command: entrypoint,
    args: literal(args),
    workingDir: workingDirectory,
    env: envOf(variables),
    resources: parts.pod.resources,
    securityContext: securityOf(container, keepsUser),
    volumeMounts: [
      ...mounts.map(({ folder, subPath, target, isReadOnly }) => ({
        ...mount(volumeNames[folder], target),
        subPath: folder === 'hosts' ? 'hosts' : subPath,
        readOnly: isReadOnly,
      })),
      // A container would otherwise have only 64 MiB there.
      ...(runsUserCode ? [mount('shm', '/dev/shm')] : []),
    ],
  };
}

/** The agent answers, so the pod follows its program also while the control API is away. The agent listens only on loopback. */
function readinessProbeOf({ config }: LaunchRequest) {
  const url = `http://127.0.0.1:${config.healthPort}/readyz`;
  const command = [BUSYBOX, 'wget', '-q', '-Y', 'off', '-O', '/dev/null', url];
  return { exec: { command }, periodSeconds: 3, timeoutSeconds: 5, failureThreshold: 1 };
}

/** Returns the containers of a machine's pod. Those that prepare it come first. */
export function podContainersOf(parts: PodParts, request: LaunchRequest, keepsUser: boolean) {
  const { config, disk } = request;
  const { resources } = parts.pod;
  const described = containersOf(parts, request);
  const [network, volumes, program] = [described.network, described.volumes, described.program].map(
    (container) => container && translate(parts, container, keepsUser),
  );
  const plain = translate(parts, described.agent, keepsUser);
  const field = (name: string, fieldPath: string) => ({ name, valueFrom: { fieldRef: { fieldPath } } });
  const agent = {
    ...plain,
    // The agent writes beside its configuration, and a secret's volume is read-only.
    args: ['sh', '-c', `${disk ? LOCK_DISK : ''}cp /secret/$SKEP_POD ${CONFIG} && exec agent`],
    env: [
      ...envOf({ ...parts.environment, SKEP_CONFIG: CONFIG }),
      field('SKEP_POD', 'metadata.uid'),
      field('SKEP_ADDRESS', 'status.podIP'),
    ],
    volumeMounts: [mount('secret', '/secret'), mount('tmp', '/tmp'), ...plain.volumeMounts],
    readinessProbe: request.rules.protectsNodes ? readinessProbeOf(request) : undefined,
  };
  const copies = Object.entries({
    ...(config.image && { tools: `${TOOLS_DIRECTORY}/.` }),
    ...(config.role === 'program' && { hosts: HOSTS_FILE }),
  });
  const setup = {
    ...plain,
    name: 'setup',
    // The user of the image must be able to open the pipe among the tools.
    command: [
      'sh',
      '-c',
      ['umask 0', ...copies.map(([volume, source]) => `cp -R ${source} /${volume}`)].join(' && '),
    ],
    args: [],
    volumeMounts: copies.map(([volume]) => mount(volume, `/${volume}`)),
  };
  const networkResources = {
    requests: networkRequests,
    limits: { cpu: resources.limits.cpu, memory: '128Mi' },
  };
  return {
    setup: copies.length > 0 ? setup : undefined,
    volumes: volumes && { ...volumes, terminationMessagePolicy: 'FallbackToLogsOnError' },
    // As a sidecar, this container ends when the agent does.
    program: program && { ...program, restartPolicy: 'Always' },
    agent,
    network: network && { ...network, resources: networkResources },
  };
}

/** With `keepsUser`, a group's image runs as its own user, which the `baseline` standard allows. */
export function podOf(
  parts: PodParts,
  request: PodRequest,
  ownerUid: string,
  silentNodes: readonly string[],
  keepsUser = false,
) {
  const { machine, config, disk, rules } = request;
  const isProgram = config.role === 'program';
  const { labels: ownLabels, annotations, diskLimit, tolerations = [] } = parts.pod;
  const { imagePullSecrets, priorityClassName, nodeSelector } = parts.pod;
  const placement = { imagePullSecrets, priorityClassName, nodeSelector };
  const metadata = metadataOf(parts, machine, ownerUid);
  const { setup, volumes, program, agent, network } = podContainersOf(parts, request, keepsUser);
  const mounted = [agent, program].flatMap((container) => container?.volumeMounts ?? []);
  const sources: Record<string, object> = {
    secret: { secret: { secretName: metadata.name } },
    memory: { emptyDir: { medium: 'Memory' } },
    shm: { emptyDir: { medium: 'Memory' } },
    claim: { persistentVolumeClaim: { claimName: request.claimName } },
  };
  const group = groupLabels(machine.clusterUid, config.group);
  return {
    metadata: {
      ...metadata,
      labels: { ...ownLabels, ...metadata.labels, ...group, [labels.clusterName]: config.cluster },
      annotations: { ...autoscalerAnnotations(false), ...annotations, ...metadata.annotations },
      ownerReferences: ownersOf(parts.release, ownerUid, rules.protectsNodes),
    },
    spec: {
      ...placement,
      ...(silentNodes.length > 0 ? avoiding(silentNodes) : spreading(group, rules.protectsNodes)),
      tolerations: [...tolerations, ...silentNodeTolerations(request)],
      hostname: hostName(machine),
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: Math.ceil(shutdownMsOf(request) / 1_000),
      serviceAccountName: config.serviceAccount,
      // EKS mounts its own token for AWS, so no program needs the one for Kubernetes' API.
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      securityContext: {
        seccompProfile: { type: 'RuntimeDefault' },
        // The default policy would change the mode of every file at each start, and PostgreSQL refuses that mode.
        ...(disk && { fsGroup: USER_ID, fsGroupChangePolicy: 'OnRootMismatch' }),
        sysctls: isProgram ? [{ name: 'net.ipv4.ip_unprivileged_port_start', value: '0' }] : undefined,
      },
      initContainers: [setup, volumes, program].filter((container) => container !== undefined),
      containers: network ? [agent, network] : [agent],
      volumes: [...new Set(mounted.map(({ name }) => name))].map((name) => ({
        name,
        ...(sources[name] ?? { emptyDir: { sizeLimit: diskLimit || undefined } }),
      })),
    },
  };
}

/** Spreads the nodes of one group, so that a dead Kubernetes node or zone takes as few of them as possible. */
function spreading(matchLabels: object, overZones: boolean) {
  const labelSelector = { matchLabels };
  // A larger skew only lowers this rule's score. With 1, a free host would weigh as much as a zone with fewer nodes.
  const rule = { maxSkew: overZones ? 2 : 1, whenUnsatisfiable: 'ScheduleAnyway', labelSelector };
  // With a second constraint for zones, the scheduler would ignore both on Kubernetes nodes that have no zone.
  const apart = [
    { weight: 100, podAffinityTerm: { labelSelector, topologyKey: 'topology.kubernetes.io/zone' } },
  ];
  return {
    topologySpreadConstraints: [{ ...rule, topologyKey: 'kubernetes.io/hostname' }],
    ...(overZones && {
      affinity: { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: apart } },
    }),
  };
}

/** Only a preference, because a pod keeps its rules even if the node returns. */
function avoiding(nodes: readonly string[]) {
  const matchFields = nodes.map((node) => ({ key: 'metadata.name', operator: 'NotIn', values: [node] }));
  const preferences = [{ weight: 100, preference: { matchFields } }];
  return { affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferences } } };
}
