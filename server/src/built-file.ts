import { join } from 'node:path';

/** Returns the path of a file that tools/build.ts puts next to this program, such as `agent.cjs`. */
export const builtFile = (name: string): string => join(import.meta.dirname, name);
