/** A node's own overlay of the folder in which its program starts. start_folder.py in the network helper mounts it. */
export interface StartFolder {
  /**
   * Mounts the overlay below `root`, and resolves with its path, or with the reason why the nodes share the folder. The node's changes go
   * to `kept`, or else end with its machine. Call it once, before the node gets its own /tmp.
   */
  mount(options: { folder: string; root: string; kept?: string | undefined }): Promise<MountedFolder>;
  /** Shows the files that the user has replaced or added since. An overlay would keep showing the old ones. */
  refresh(): Promise<unknown>;
}

export type MountedFolder = { readonly path: string } | { readonly problem: string };
