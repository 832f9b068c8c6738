/** Launchers that run real machines rather than simulated ones. */

export { ProcessLauncher } from './process.ts';
export { ProcessDirectories } from './process-directories.ts';
export { findFreePorts } from './process-ports.ts';
