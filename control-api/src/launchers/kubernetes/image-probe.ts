/**
 * Kubernetes has no call that describes an image, and only its nodes may be able to reach the registry. So a short-lived pod, the
 * probe, runs the image. Its status then has the digest, and the mounts in its container show the `VOLUME`s.
 */
import { OTHERS, rulesOf } from '@skep/contract';
import { BUSYBOX, TOOLS_DIRECTORY } from '@skep/linux';
import type { LaunchRequest } from '../../ports/launcher.ts';
import { type PodParts, podContainersOf, podOf } from './manifests.ts';
import { agentOf, fixedImageOf, type Pod } from './status.ts';

export interface ProbedImage {
  /** See `fixedImageOf`. */
  readonly fixed: string;
  readonly volumes: string[];
}

const IMAGE_PROBE = 'image-probe';
/** containerd and Docker keep each such volume in a folder with a random name. Field 5 is the mount point. */
const LIST_VOLUMES = `${BUSYBOX} grep -E '^([^ ]+ ){3}[^ ]*/volumes/[0-9a-f]{64}' /proc/self/mountinfo | ${BUSYBOX} cut -d ' ' -f 5 >/dev/termination-log`;

export interface Probe {
  readonly image: string;
  /** A pod also gets the pull secrets of its service account. */
  readonly serviceAccount?: string | undefined;
  /** Asks the registry, even if the Kubernetes node has a copy. */
  readonly needsRegistry?: boolean;
}

/** The pod has the placement and the pull secrets of a node. `id` makes its name unique. */
export function imageProbePod(
  parts: PodParts,
  { image, serviceAccount, needsRegistry, id }: Probe & { id: string },
  ownerUid: string,
  silentNodes: readonly string[],
) {
  const request = {
    // Without a token, the pod does not count as a machine.
    machine: { clusterUid: id, slot: IMAGE_PROBE, generation: 1, attempt: 1, token: '' },
    config: {
      cluster: IMAGE_PROBE,
      role: 'peer',
      group: OTHERS,
      image,
      serviceAccount,
    } as LaunchRequest['config'],
    rules: rulesOf({ owner: 'run' }),
  };
  const { metadata, spec } = podOf(parts, request, ownerUid, silentNodes);
  const { setup, program } = podContainersOf(parts, request, false);
  const container = {
    ...program,
    // The functions in status.ts judge a pod by the container with this name.
    name: 'agent',
    restartPolicy: undefined,
    ...(needsRegistry && { imagePullPolicy: 'Always' }),
    command: [BUSYBOX, 'sh', '-c', LIST_VOLUMES],
    workingDir: '/',
    volumeMounts: [{ name: 'tools', mountPath: TOOLS_DIRECTORY }],
  };
  const volumes = [{ name: 'tools', emptyDir: {} }];
  return { metadata, spec: { ...spec, initContainers: [setup], containers: [container], volumes } };
}

/** Undefined unless the probe has succeeded. */
export function resultOfProbe(pod: Pod | undefined): ProbedImage | undefined {
  const end = pod && agentOf(pod)?.terminated;
  const fixed = pod && fixedImageOf(pod, 'agent');
  if (end?.exitCode !== 0 || fixed === undefined) return undefined;
  // The kernel writes a space in a path as \040.
  const paths = (end.message ?? '').split('\n').filter(Boolean);
  const decode = (_: string, octal: string) => String.fromCharCode(Number.parseInt(octal, 8));
  return { fixed, volumes: paths.map((path) => path.replace(/\\(\d{3})/g, decode)) };
}
