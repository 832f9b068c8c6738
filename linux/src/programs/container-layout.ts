/** The user and the folders in a node's containers. They are the same on Docker, Kubernetes and AWS. */

/** The user that Skep's image runs as. */
export const USER_ID = 10001;
/** Mount point of the agent's volume, which holds the slot's data and one directory per machine. */
export const VOLUME_DIRECTORY = '/data';
/** The folder that the agent shares with a group's image. A mount at /data would hide the folder that many images have there. */
export const DATA_DIRECTORY = `${VOLUME_DIRECTORY}/slot`;
/** Mount point of a program's disk. The agent's files are not on it, so a node also starts if it is full. */
export const DISK_MOUNT = `${VOLUME_DIRECTORY}/disk`;
/** Holds BusyBox and the pipes through which the agent starts programs in the user's image. */
export const TOOLS_DIRECTORY = '/.skep';
