/** The interfaces of this workspace, and its few parts without I/O. The simulator and the browser can load them. */
export type { SeparateWriters } from './files/assertion-files.ts';
export type { Disk } from './files/disk.ts';
export type { StageFiles } from './files/overlay.ts';
export type { StartFolder } from './network/start-folder.ts';
export type { Counters, KernelTarget, Nat } from './network/target.ts';
export * from './programs/container-layout.ts';
export { hasData, resetVolumes } from './programs/image-data.ts';
export * from './programs/node-containers.ts';
export type {
  ArchivePlace,
  Archives,
  CommandLine,
  GuardedMark,
  ImageService,
  ProcessLoad,
  ProcessUsage,
  Program,
  ProgramExit,
  ProgramSpec,
  Programs,
  RunCommand,
} from './programs/programs.ts';
export { execScript } from './programs/shell.ts';
