/** The user and the folders in a node's containers. They are the same on Docker, Kubernetes and AWS. */

/** The user that Skep's image runs as. */
export const USER_ID = 10001;
/** Mount point of the agent's volume, which holds the slot's data and one directory per machine. */
export const VOLUME_DIRECTORY = '/data';
/** The slot's files. */
export const DATA_DIRECTORY = `${VOLUME_DIRECTORY}/slot`;
/** Mount point of a program's disk. The agent's files are not on it, so a node also starts if it is full. */
export const DISK_MOUNT = `${VOLUME_DIRECTORY}/disk`;
/** Holds BusyBox and the pipes through which the agent starts programs in the user's image. */
export const TOOLS_DIRECTORY = '/.skep';
export const BUSYBOX = `${TOOLS_DIRECTORY}/busybox`;

/**
 * A node with an image uses the slot's files and the disk at these paths. Many images have a `VOLUME` at /data, and their entry
 * scripts change the owner of all that is in it.
 */
export const IMAGE_DATA_DIRECTORY = '/skep-slot';
export const IMAGE_DISK_MOUNT = '/skep-disk';

/** The folder beside `SKEP_DATA` that has one folder for each `VOLUME` of the image. */
export const VOLUMES_FOLDER = 'skep-volumes';

/**
 * The name of the folder for the `VOLUME` at `path`, such as `var_lib_mysql`. It has no slash, so that a program cannot put a link
 * into the middle of a path that a runner mounts. Disks keep these names. skep-images.py has the same rule.
 */
export function volumeFolderOf(path: string): string {
  const escaped = encodeURIComponent(path.slice(1)).replaceAll('_', '%5F');
  return escaped.replaceAll('%2F', '_');
}
