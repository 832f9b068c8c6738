/** Reads the state of a machine from its pod. */
import { repositoryOf, withoutDockerHub } from '@skep/contract';
import type { MachineExit } from '../../ports/launcher.ts';
import { evidenceOf } from '../docker/containers.ts';
import type { Labels } from '../docker/naming.ts';

interface Explained {
  readonly reason?: string;
  readonly message?: string;
}

interface ContainerStatus {
  readonly name: string;
  readonly imageID?: string;
  readonly state: {
    readonly waiting?: Explained;
    readonly running?: object;
    readonly terminated?: Explained & { readonly exitCode: number };
  };
}

interface Container {
  readonly name: string;
  readonly image: string;
  readonly imagePullPolicy?: string | undefined;
  readonly securityContext?: { readonly runAsUser?: number };
}

/** The fields that Skep reads. */
export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly annotations?: Labels;
    readonly labels?: Labels;
    readonly ownerReferences?: readonly { readonly controller?: boolean }[];
    readonly creationTimestamp?: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: {
    readonly nodeName?: string | undefined;
    readonly initContainers?: readonly Container[];
    readonly containers?: readonly Container[];
    readonly volumes?: readonly { readonly persistentVolumeClaim?: { readonly claimName: string } }[];
  };
  readonly status: Explained & {
    readonly phase?: string;
    readonly podIP?: string;
    /** Set once the kubelet has accepted the pod. */
    readonly startTime?: string;
    readonly conditions?: readonly (Explained & { readonly type: string; readonly status: string })[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

export const containersOf = ({ status }: Pod): ContainerStatus[] => [
  ...(status.initContainerStatuses ?? []),
  ...(status.containerStatuses ?? []),
];

/** The images of the containers that have started. */
export function imagesOf(pod: Pod): { name: string; digest: string }[] {
  return [...(pod.spec.initContainers ?? []), ...(pod.spec.containers ?? [])].flatMap(({ name, image }) => {
    const id = containersOf(pod).find((each) => each.name === name)?.imageID;
    return id ? { name: image, digest: id.replace(/^.*(@|\/\/)/, '') } : [];
  });
}

/**
 * The image of a container that has started, under a name that other pods can use. The runtime reports a plain id, or the first of
 * all names that its node has for the content. That can be in another repository, whose digest is as good in the declared one. It can
 * also be the name of an import, which `kind load` leaves. No pod can use that, so the image then keeps its declared name.
 */
export function fixedImageOf(pod: Pod, container: string): string | undefined {
  const id = containersOf(pod).find(({ name }) => name === container)?.imageID;
  if (!id) return undefined;
  const [name, digest] = id.replace(/^[\w-]+:\/\//, '').split('@') as [string, string?];
  if (digest === undefined) return name;
  const { initContainers = [], containers = [] } = pod.spec;
  const { image, imagePullPolicy } = [...initContainers, ...containers].find(
    (each) => each.name === container,
  )!;
  const repository = repositoryOf(image);
  if (withoutDockerHub(name) === withoutDockerHub(repository)) return `${name}@${digest}`;
  const isCopied = imagePullPolicy === 'Never' || /(^|\/)import-[\d-]+$/.test(name);
  return isCopied ? image : `${repository}@${digest}`;
}

/** The claim that is the disk of the pod's program. */
export const claimNameOf = ({ spec }: Pod): string | undefined =>
  spec.volumes?.find((volume) => volume.persistentVolumeClaim)?.persistentVolumeClaim?.claimName;

export const agentOf = (pod: Pod) => containersOf(pod).find(({ name }) => name === 'agent')?.state;
const explain = ({ reason, message }: Explained) => [reason, message].filter(Boolean).join(': ');

/** Whether nothing runs in the pod, and nothing can start in it. */
export function hasEnded(pod: Pod | undefined): boolean {
  if (pod === undefined || pod.status.phase === 'Failed' || pod.status.phase === 'Succeeded') return true;
  return agentOf(pod) !== undefined && containersOf(pod).every(({ state }) => state.terminated);
}

export function isRunning(pod: Pod): boolean {
  return pod.status.podIP !== undefined && agentOf(pod)?.running !== undefined;
}

/** Whether Kubernetes has given up on the pod's node. */
export function isAbandoned({ status }: Pod): boolean {
  return status.conditions?.some(({ reason }) => reason === 'DeletionByTaintManager') ?? false;
}

type Ending = Omit<MachineExit, 'machine'>;

const deleted: Ending = { evidence: 'its pod was deleted', isEvicted: true };

export const MEMORY_ADVICE =
  "To raise the limit, set nodes.resources.limits.memory in the chart's values (--values).";

/** Says why the machine is over, if it is. A deletion counts at once, because nothing can undo it. */
export function endingOf(pod: Pod | undefined, memoryBytes: number): Ending | undefined {
  if (pod === undefined) return deleted;
  const { metadata, status } = pod;
  const isDeleted = metadata.deletionTimestamp !== undefined;
  const end = agentOf(pod)?.terminated;
  if (!isDeleted && end === undefined && !hasEnded(pod)) return undefined;
  const disruption = status.conditions?.find((it) => it.type === 'DisruptionTarget' && it.status === 'True');
  const cause = status.reason === undefined ? disruption : status;
  if (cause !== undefined)
    return {
      evidence: `Kubernetes evicted its pod from ${pod.spec.nodeName} (${explain(cause)})`,
      isEvicted: true,
      // Kubernetes adds that condition to all its evictions, except those for a pod's own limits.
      ...(status.reason === 'Evicted' && disruption === undefined && { exceededLimit: true }),
    };
  if (isDeleted) return deleted;
  if (end === undefined) return { evidence: whyNotStarted(pod) };
  if (end.reason === 'StartError') return { evidence: explain(end) };
  if (end.message) return { evidence: end.message };
  // With cgroups of version 2, the kernel kills a command together with the agent in its container.
  const outOfMemory = end.reason === 'OOMKilled';
  const evidence = evidenceOf({ ...end, outOfMemory, memoryBytes });
  return { evidence: outOfMemory ? `${evidence}. ${MEMORY_ADVICE}` : evidence };
}

function whyNotStarted(pod: Pod): string {
  const failed = containersOf(pod).find(({ state }) => state.terminated?.exitCode);
  const message = failed?.state.terminated?.message?.trim();
  return `its pod failed before the agent started${message ? ` (${failed!.name}: ${message})` : ''}`;
}

const COPIED_IMAGE =
  "For an image that is in no registry, set `imagePullPolicy` or a group's `groupImagePullPolicy` to Never in --values.";

const DELETED_DIGEST =
  'The registry does not have this digest. Push that image again, or apply the spec again to follow its tag.';

/** The words of containerd and CRI-O for an image that a registry has denied to have. */
export const isNotInRegistry = (message = ''): boolean => /: not found|manifest unknown/.test(message);

/** Returns the scheduler's reason why no Kubernetes node takes the pod. */
export function whyUnschedulable(pod: Pod): string | undefined {
  const condition = pod.status.conditions?.find(({ reason }) => reason === 'Unschedulable');
  return condition && explain(condition);
}

/** Returns Kubernetes' reason why the pod cannot start, and what to do. */
export function obstacleOf(pod: Pod): string | undefined {
  const unschedulable = whyUnschedulable(pod);
  if (unschedulable !== undefined)
    return `${unschedulable} Add Kubernetes nodes, or change \`nodes\` in the chart's values.`;
  for (const { waiting = {} } of containersOf(pod).map(({ state }) => state)) {
    // A kubelet limits its pulls per second. Many new pods exceed that, and then succeed.
    if (waiting.message?.includes('QPS exceeded')) continue;
    if (
      waiting.reason?.includes('Image') &&
      isNotInRegistry(waiting.message) &&
      waiting.message!.includes('@sha256:')
    )
      return `${explain(waiting)}. ${DELETED_DIGEST}`;
    if (waiting.reason?.includes('Image'))
      return `${explain(waiting)}. Check the image and the pull secrets. ${COPIED_IMAGE}`;
    if (waiting.reason?.includes('Err')) return explain(waiting);
  }
  return undefined;
}
