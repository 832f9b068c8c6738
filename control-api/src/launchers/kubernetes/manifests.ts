/** The pod and secret of a machine. Without kernel shaping and `keepsUser`, the pod meets the `restricted` standard. */

import { defined } from '@skep/contract/unknown-values';
import {
  DATA_DIRECTORY,
  DISK_MOUNT,
  networkHelperCommand,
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

export const BUSYBOX = `${TOOLS_DIRECTORY}/busybox`;
const CONFIG = `${VOLUME_DIRECTORY}/agent.json`;
/** Kubernetes' own /etc/hosts belongs to root. The pod of a program has a copy, to which the agent adds names. */
const hostsMount = { name: 'hosts', mountPath: '/etc/hosts', subPath: 'hosts' };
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

/** Kubernetes deletes the object together with the secret `ownerUid`, which belongs to the release. */
export function metadataOf({ release }: PodParts, machine: MachineRef, ownerUid: string) {
  return {
    name: containerName(machine),
    labels: { [labels.owner]: release, [labels.cluster]: machine.clusterUid, [labels.slot]: machine.slot },
    // A token is too long for a label.
    annotations: machineLabels(release, machine),
    ownerReferences: [{ apiVersion: 'v1', kind: 'Secret', name: release, uid: ownerUid }],
  };
}

/** The configuration's key is the UID of its pod, so a second pod of the same name could not start. */
export function secretDataOf(parts: PodParts, { config, disk }: LaunchRequest, pod: Pod) {
  const paths = {
    dataDirectory: DATA_DIRECTORY,
    diskDirectory: disk && DISK_MOUNT,
    hostsFile: config.role === 'program' ? hostsMount.mountPath : undefined,
  };
  const program = pod.spec.initContainers?.find(({ name }) => name === 'program');
  const user = program?.securityContext?.runAsUser !== undefined && { replacesUser: true };
  const memory = { memoryBytes: memoryBytesOf(parts), memoryAdvice: MEMORY_ADVICE };
  return { [pod.metadata.uid]: JSON.stringify({ ...config, ...paths, ...user, ...memory }) };
}

/** A request with a `disk` needs the name of its claim. */
export type PodRequest = LaunchRequest & { readonly claimName?: string | undefined };

/** With `keepsUser`, a group's image runs as its own user, which the `baseline` standard allows. */
export function podOf(
  parts: PodParts,
  request: PodRequest,
  ownerUid: string,
  silentNodes: readonly string[],
  keepsUser = false,
) {
  const { machine, config, disk } = request;
  const isProgram = config.role === 'program';
  const { resources, imagePullPolicy, groupImagePullPolicy, tolerations = [], ...rest } = parts.pod;
  const { labels: ownLabels, annotations, diskLimit, storageClassName: _, ...placement } = rest;
  const metadata = metadataOf(parts, machine, ownerUid);
  const common = { image: parts.image, imagePullPolicy, resources, securityContext: confined };
  const mount = (name: string, mountPath: string) => ({ name, mountPath });
  const field = (name: string, fieldPath: string) => ({ name, valueFrom: { fieldRef: { fieldPath } } });
  const shared = config.image ? [mount('slot', DATA_DIRECTORY), mount('tools', TOOLS_DIRECTORY)] : [];
  if (disk) shared.push(mount('claim', DISK_MOUNT));
  if (config.secretsDirectory) shared.push(mount('memory', config.secretsDirectory));
  // A container would otherwise have only 64 MiB there.
  if (isProgram) shared.push(mount('shm', '/dev/shm'));
  const hosts = isProgram ? [hostsMount] : [];
  const agent = {
    ...common,
    name: 'agent',
    // The agent writes beside its configuration, and a secret's volume is read-only.
    args: ['sh', '-c', `${disk ? LOCK_DISK : ''}cp /secret/$SKEP_POD ${CONFIG} && exec agent`],
    env: [
      ...Object.entries({ ...parts.environment, SKEP_CONFIG: CONFIG }).map(([name, value]) => ({
        name,
        value,
      })),
      field('SKEP_POD', 'metadata.uid'),
      field('SKEP_ADDRESS', 'status.podIP'),
    ],
    volumeMounts: [
      mount('secret', '/secret'),
      mount('disk', VOLUME_DIRECTORY),
      mount('tmp', '/tmp'),
      ...shared,
      ...hosts,
      // The agent's token stays out of the volume that the user's image sees.
      ...(config.image ? [mount('token', `${DATA_DIRECTORY}/agent`)] : []),
    ],
  };
  const network = {
    ...common,
    name: 'network',
    command: networkHelperCommand,
    workingDir: '/',
    resources: {
      requests: networkRequests,
      limits: { cpu: resources.limits.cpu, memory: '128Mi' },
    },
    securityContext: {
      ...confined,
      runAsNonRoot: false,
      runAsUser: 0,
      capabilities: { drop: ['ALL'], add: ['NET_ADMIN'] },
    },
  };
  const copies = Object.entries({
    ...(config.image && { tools: `${TOOLS_DIRECTORY}/.` }),
    ...(isProgram && { hosts: hostsMount.mountPath }),
  });
  const setup = {
    ...common,
    name: 'setup',
    // The user of the image must be able to open the pipe among the tools.
    command: [
      'sh',
      '-c',
      ['umask 0', ...copies.map(([volume, source]) => `cp -R ${source} /${volume}`)].join(' && '),
    ],
    volumeMounts: copies.map(([volume]) => mount(volume, `/${volume}`)),
  };
  // As a sidecar, this container ends when the agent does.
  const program = {
    ...common,
    name: 'program',
    image: config.image,
    // A Kubernetes node would otherwise run its old copy of an image that was built again under the same tag.
    imagePullPolicy: config.image === parts.image ? imagePullPolicy : groupImagePullPolicy,
    restartPolicy: 'Always',
    command: [BUSYBOX, 'sh', `${TOOLS_DIRECTORY}/companion.sh`],
    // Kubernetes would replace $(NAME) and $$ in these words, unless each dollar sign is doubled.
    args: config.imageCommand?.map((word) => word.split('$').join('$$')),
    env: Object.entries(
      defined({ SKEP_STOP_SIGNAL: config.imageStopSignal, SKEP_VOLUMES: config.imageVolumes?.join(':') }),
    ).map(([name, value]) => ({ name, value })),
    // As on Docker, an image needs the default capabilities to change its user. Raw sockets would bypass faults.
    securityContext: keepsUser
      ? { allowPrivilegeEscalation: false, capabilities: { drop: ['NET_RAW'] } }
      : { ...confined, readOnlyRootFilesystem: false },
    // The image could otherwise send the agent, with its token, to a false control API.
    volumeMounts: [...shared, ...hosts.map((each) => ({ ...each, readOnly: true }))],
  };
  const sources: Record<string, object> = {
    secret: { secret: { secretName: metadata.name } },
    memory: { emptyDir: { medium: 'Memory' } },
    shm: { emptyDir: { medium: 'Memory' } },
    claim: { persistentVolumeClaim: { claimName: request.claimName } },
  };
  const group = { [labels.cluster]: machine.clusterUid, 'skep.group': config.group };
  return {
    metadata: {
      ...metadata,
      labels: { ...ownLabels, ...metadata.labels, ...group, [labels.clusterName]: config.cluster },
      annotations: { ...annotations, ...metadata.annotations },
    },
    spec: {
      ...placement,
      ...(silentNodes.length > 0 ? avoiding(silentNodes) : spreading(group)),
      tolerations: [...tolerations, ...silentNodeTolerations(request)],
      hostname: hostName(machine),
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: Math.ceil(shutdownMsOf(request) / 1_000),
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      securityContext: {
        seccompProfile: { type: 'RuntimeDefault' },
        // The default policy would change the mode of every file at each start, and PostgreSQL refuses that mode.
        ...(disk && { fsGroup: USER_ID, fsGroupChangePolicy: 'OnRootMismatch' }),
        sysctls: isProgram ? [{ name: 'net.ipv4.ip_unprivileged_port_start', value: '0' }] : undefined,
      },
      initContainers: [...(copies.length > 0 ? [setup] : []), ...(config.image ? [program] : [])],
      containers: config.shapesInKernel ? [agent, network] : [agent],
      volumes: agent.volumeMounts.map(({ name }) => ({
        name,
        ...(sources[name] ?? { emptyDir: { sizeLimit: diskLimit || undefined } }),
      })),
    },
  };
}

/** Spreads the nodes of one group, so that a dead Kubernetes node takes as few of them as possible. */
function spreading(matchLabels: object) {
  const rule = { maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway', labelSelector: { matchLabels } };
  return { topologySpreadConstraints: [{ ...rule, topologyKey: 'kubernetes.io/hostname' }] };
}

/** Only a preference, because a pod keeps its rules even if the node returns. */
function avoiding(nodes: readonly string[]) {
  const matchFields = nodes.map((node) => ({ key: 'metadata.name', operator: 'NotIn', values: [node] }));
  const preferences = [{ weight: 100, preference: { matchFields } }];
  return { affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferences } } };
}
