/**
 * Starts programs in the user's image, which runs beside the agent with companion.sh as its entry point. For each
 * script, the agent starts proxy.sh, which passes on its input, its output and its exit code through named pipes.
 * The program gets the environment of the image, and its working directory unless `startIn` is set.
 * The image's own command always starts in that directory.
 */

import { spawn } from 'node:child_process';
import { TOOLS_DIRECTORY } from './container-layout.ts';
import { guardedPrograms } from './local-programs.ts';
import type { Programs } from './programs.ts';
import { exportsOf, quote } from './shell.ts';

/** The image may run as any user. The caller must let that user write to the folders in a `ProgramSpec`. */
export function imagePrograms(): Programs {
  return guardedPrograms({
    isProxy: true,
    run(
      script,
      mark,
      stdio,
      { command, args = [], env = {}, directory, startIn, container = 'program' } = {},
    ) {
      const words = command === undefined ? '"$@"' : [command, ...args].map(quote).join(' ');
      const lines = [
        ...exportsOf(env),
        directory ? `${TOOLS_DIRECTORY}/busybox mkdir -p ${quote(directory)} || exit` : '',
        startIn && command !== undefined ? `cd ${quote(startIn)} || exit` : '',
        `exec ${TOOLS_DIRECTORY}/busybox sh ${TOOLS_DIRECTORY}/${script} ${mark} ${words}`,
      ];
      const options = { env: { SCRIPT: lines.join('\n'), CONTAINER: container }, stdio, detached: true };
      return spawn(`${TOOLS_DIRECTORY}/busybox`, ['sh', `${TOOLS_DIRECTORY}/proxy.sh`], options);
    },
  });
}
