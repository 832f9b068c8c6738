import type { Architecture, BuiltImage } from '@skep/contract';
import type { BuildSource } from '../../api/build-folder.ts';

/** The machines of a runner, as far as the user's code must fit them. Both methods reject with `CliError`. */
export interface Platform {
  /** Resolves with undefined if the runner cannot tell. */
  architecture(): Promise<Architecture | undefined>;
  /**
   * Builds an image, and shows the progress. The result has a name under which the nodes can get it.
   * Absent if the nodes run no images.
   */
  buildImage?(source: BuildSource, architecture: Architecture): Promise<Omit<BuiltImage, 'sha256'>>;
}

export const localArchitecture: Architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';

/** The nodes are on this computer, and run its own programs. */
export const localPlatform: Platform = { architecture: async () => localArchitecture };

export const NEEDS_REGISTRY =
  'On Kubernetes, `build` needs a registry from which the cluster can pull. Name it with --registry.';
