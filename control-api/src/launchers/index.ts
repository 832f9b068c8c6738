/** Launchers that run real machines rather than simulated ones. */

export { ProcessDirectories } from './process/directories.ts';
export { ProcessLauncher } from './process/launcher.ts';
export { findFreePorts } from './process/ports.ts';
