/** Runs skep-network-helper.py in a container of Skep's image. */
export const networkHelperCommand = ['python3', '-IS', '/skep/skep-network-helper.py'] as const;
