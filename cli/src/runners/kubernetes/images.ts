/** Gets images from this computer to the cluster, through the registry that --registry names. */
import { Architecture } from '@skep/contract';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { localArchitecture } from '../interface/platform.ts';
import { buildOwnImage, pushImage } from '../shared/docker-build.ts';
import { call } from './target.ts';

const ARCHITECTURE_LABEL = 'kubernetes.io/arch';

/**
 * Returns the architecture of the Kubernetes nodes that the chart's `nodeSelector` allows. Returns undefined if they
 * have several, or if the user may not list them.
 */
export async function architectureOf(
  target: KubernetesTarget,
  { nodeSelector = {} }: { nodeSelector?: Record<string, string> },
  signal: AbortSignal,
): Promise<Architecture | undefined> {
  const selected = Architecture.safeParse(nodeSelector[ARCHITECTURE_LABEL]).data;
  if (selected !== undefined) return selected;
  const selector = Object.entries(nodeSelector).map(([label, value]) => `${label}=${value}`);
  const command = [
    'get',
    'nodes',
    `--selector=${selector}`,
    '--output=jsonpath={.items[*].status.nodeInfo.architecture}',
  ];
  const names = await call(target, 'kubectl', command, { signal }).catch(() => '');
  signal.throwIfAborted();
  const [only, ...others] = new Set(names.split(' '));
  return others.length === 0 ? Architecture.safeParse(only).data : undefined;
}

/** Builds Skep's own image from its sources, and pushes it. Resolves with its name in the registry. */
export async function supplyOwnImage(
  context: Context,
  registry: string,
  architecture = localArchitecture,
): Promise<string> {
  return pushImage(context, await buildOwnImage(context, architecture), registry);
}
