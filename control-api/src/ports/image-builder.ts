import type { BuildLogPage, BuildView } from '@skep/contract';

/** Builds the images of groups from stored packs, for the nodes' architecture. Methods reject if the builder is unavailable. */
export interface ImageBuilder {
  /** Starts a build with these options of `docker build`, unless one is running. Reuses an image without `rebuild`. */
  start(build: { id: string; options: string[]; rebuild: boolean }): Promise<BuildView>;
  /** Resolves with undefined if there is neither an image nor a recent build with this `BuildId`. */
  find(id: string): Promise<BuildView | undefined>;
  /** Returns the lines of the latest build that follow the cursor `from`. */
  log(id: string, from?: string): Promise<BuildLogPage>;
  stop(id: string): Promise<void>;
}
