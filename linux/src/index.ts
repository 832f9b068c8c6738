/** The interfaces of this workspace, and its few parts without I/O. The simulator and the browser can load them. */
export type { SeparateWriters } from './files/assertion-files.ts';
export type { Disk } from './files/disk.ts';
export type { StageFiles } from './files/overlay.ts';
export { type Counters, type KernelTarget, type Nat, networkHelperCommand } from './network/target.ts';
export * from './programs/container-layout.ts';
export { findData } from './programs/find-data.ts';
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
