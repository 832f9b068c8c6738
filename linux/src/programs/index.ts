/** Starts, finds and signals the processes of programs. */
export { tarArchives } from './archives.ts';
export { commandRunner } from './commands.ts';
export { isStartedWith } from './environments.ts';
export { imagePrograms } from './image-programs.ts';
export { imageService } from './image-service.ts';
export { localPrograms, nodePrograms } from './local-programs.ts';
export type { NodeAccess } from './programs.ts';
export { signalDescendants } from './tree.ts';
