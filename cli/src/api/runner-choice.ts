import * as z from 'zod';

/** A namespace of a Kubernetes cluster. `kubeconfig` is the value of KUBECONFIG, which may be empty. */
const KubernetesTarget = z.object({ kubeconfig: z.string(), context: z.string(), namespace: z.string() });
export type KubernetesTarget = z.infer<typeof KubernetesTarget>;

/** Runner settings of a local control API. The daemon saves them and reuses them when it restarts. */
export const RunnerChoice = z.strictObject({
  name: z.string().min(1),
  image: z.string().min(1).optional(),
  /** The address of the Docker engine. A later change of Docker's context must not move a running cluster. */
  dockerHost: z.string().optional(),
  /** Files and folders that the nodes may read. Undefined if access is not restricted. */
  content: z.array(z.string()).optional(),
  /** The value of SKEP_SEEDBOX. Only the daemon of `skep ui` has it. */
  seedbox: z.string().optional(),
  /** The value of SKEP_FIRST_NODE. Only the daemon of a ring service has it. */
  firstNode: z.string().optional(),
  /** If set, the control API runs there, and the daemon is only a tunnel to it. */
  kubernetes: KubernetesTarget.optional(),
  /** A fixed loopback port for the control API. */
  apiPort: z.int().optional(),
});
export type RunnerChoice = z.infer<typeof RunnerChoice>;

/** Each version of Skep has its own default image. */
export const isDefaultImage = (image: string | undefined): boolean =>
  /^skep:\d+\.\d+\.\d+$/.test(image ?? '');

/** Gives the settings the default image of this version, unless the user has chosen another. */
export function withImageOf(version: string, choice: RunnerChoice): RunnerChoice {
  return isDefaultImage(choice.image) ? { ...choice, image: `skep:${version}` } : choice;
}

/** The environment variables that pass the settings to the control API. */
export function runnerEnvironment({
  name,
  image,
  dockerHost,
  content,
  seedbox,
  firstNode,
}: RunnerChoice): Record<string, string> {
  return {
    SKEP_RUNNER: name,
    ...(image !== undefined && { SKEP_IMAGE: image }),
    ...(dockerHost !== undefined && { DOCKER_HOST: dockerHost }),
    ...(content !== undefined && { SKEP_CONTENT: JSON.stringify(content) }),
    ...(seedbox !== undefined && { SKEP_SEEDBOX: seedbox }),
    ...(firstNode !== undefined && { SKEP_FIRST_NODE: firstNode }),
  };
}
