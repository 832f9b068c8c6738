import type { BuildLogPage, BuildView } from '@skep/contract';

/** Builds the images of groups from stored packs, for the nodes' architecture. Methods reject if the builder is unavailable. */
export interface ImageBuilder {
  /** Starts a build, unless the pack's image exists or is being built. */
  start(pack: string): Promise<BuildView>;
  /** Resolves with undefined if the pack has neither an image nor a recent build. */
  find(pack: string): Promise<BuildView | undefined>;
  /** Returns the lines of the latest build that follow the cursor `from`. */
  log(pack: string, from?: string): Promise<BuildLogPage>;
  stop(pack: string): Promise<void>;
}
