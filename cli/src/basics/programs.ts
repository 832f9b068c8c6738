/** The build that this command runs from. tools/build.ts puts all programs and pages in one folder. */
import { join, sep } from 'node:path';

/** Returns the path of a file in the build, such as `control-api.mjs`. */
export const builtFile = (name: string): string => join(import.meta.dirname, name);

/** Whether the command runs from an installed package rather than from a clone. */
export const isInstalled = import.meta.dirname.split(sep).includes('node_modules');

/** The folder into which npm has installed Skep, or the dependencies of its clone. */
export const modulesFolder = isInstalled
  ? join(import.meta.dirname.split(`${sep}node_modules${sep}`)[0]!, 'node_modules')
  : builtFile('../../../node_modules');

/** The root of a clone. This source file and the built command are both three folders below it. */
export const cloneRoot = join(import.meta.dirname, '../../../');
