/**
 * Runs Skep's scripts where a program runs. Their data passes through named pipes in a folder that the agent and the program share.
 * Unlike a program's output, such a pipe makes a fast writer wait.
 */
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { runTool } from '../computer/tools.ts';
import type { ProgramSpec, Programs } from './programs.ts';

/**
 * Starts a script of this folder. An image has its own copy of that, and uses Skep's BusyBox.
 * `opened` resolves with the first line, or with undefined if the script ends before it.
 */
export async function startScript(
  programs: Programs,
  isImage: boolean,
  [script, ...args]: readonly [string, ...string[]],
  place: Omit<ProgramSpec, 'command' | 'args'>,
) {
  const [command, ...start] = isImage
    ? ['/.skep/busybox', 'sh', `/.skep/${script}`]
    : ['/bin/sh', join(import.meta.dirname, script)];
  const firstLine = Promise.withResolvers<string>();
  const onOutput = (chunk: Uint8Array, stream: string) => {
    if (stream === 'stdout') firstLine.resolve(Buffer.from(chunk).toString());
  };
  const program = await programs.start({ ...place, command, args: [...start, ...args], onOutput });
  return { program, opened: Promise.race([firstLine.promise, program.exited.then(() => undefined)]) };
}

/** Creates a pipe, and removes it after its use. */
export async function withPipe(folder: string, use: (path: string) => Promise<void>): Promise<void> {
  const path = join(folder, `pipe-${randomUUID()}`);
  await runTool(['mkfifo', '-m', '666', path]);
  await use(path).finally(() => rmSync(path, { force: true }));
}
