/** Launchers that run real machines rather than simulated ones. */
export { AwsLauncher, type AwsLauncherComponents, type AwsLauncherOptions } from './aws.ts';
export { ProcessLauncher, type ProcessLauncherOptions } from './process.ts';
export { ProcessDirectories } from './process-directories.ts';
export { findFreePorts } from './process-ports.ts';
