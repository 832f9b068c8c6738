/** Gets images from this computer to the cluster, through the registry that --registry names. */
import { Architecture } from '@skep/contract';
import { packBuildFolder } from '../../api/build-folder.ts';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import type { Context } from '../../basics/context.ts';
import { builtFile, cloneRoot, isInstalled } from '../../basics/programs.ts';
import { localArchitecture } from '../interface/platform.ts';
import { buildLocally, pushImage } from '../shared/docker-build.ts';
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
  // tools/pack.ts adds the sources to the package.
  const source = await packBuildFolder(isInstalled ? builtFile('image-source') : cloneRoot);
  const { image } = await buildLocally(context, { title: 'Skep’s image', ...source }, architecture, 'skep');
  return pushImage(context, image, registry);
}
