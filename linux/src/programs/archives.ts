/** Copies files with the `tar` of the place where a program runs. The archive passes through a named pipe. */
import { closeSync, constants, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { isAbsolute, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { startScript, withPipe } from './named-pipes.ts';
import type { ArchivePlace, Archives, Program, Programs } from './programs.ts';

/** GNU's tar exits with 1 if a file has grown, which is normal for a log. BusyBox does not notice that. */
const harmless = /^open|file changed as we read it$|socket ignored$|^$/;

/** `folder` is the shared one. */
export function tarArchives(folder: string, isImage: boolean): Archives {
  const start = (programs: Programs, { directory, container }: ArchivePlace, args: readonly string[]) =>
    startScript(programs, isImage, ['skep-archive.sh', ...args], { directory, container });

  return {
    pack: (programs, source, send) =>
      withPipe(folder, async (pipe) => {
        // While this end is open, the reader does not see the end of the pipe.
        const keeper = openSync(pipe, constants.O_RDWR);
        const reader = new Socket({
          fd: openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK),
          writable: false,
        });
        let program: Program | undefined;
        try {
          const step = await start(programs, source, ['pack', pipe, absolute(source)]);
          program = step.program;
          const line = await step.opened.finally(() => closeSync(keeper));
          if (line === undefined) await requireSuccess(program);
          let problem: unknown;
          async function* archive() {
            yield* reader;
            await requireSuccess(step.program).catch((error) => {
              problem = error;
              throw error;
            });
          }
          await send(archive(), Number(line?.slice('open'.length)) || 0).catch((error) =>
            Promise.reject(problem ?? error),
          );
        } finally {
          if (program === undefined) closeSync(keeper);
          reader.destroy();
          await program?.stop();
        }
      }),

    unpack: (programs, target, receive) =>
      withPipe(folder, async (pipe) => {
        const words = [pipe, absolute(target), target.name, target.id, target.replaces ? 'replace' : ''];
        const run = (name: string) => start(programs, target, [name, ...words]);
        // With a reader of its own, the agent can open the pipe at once. It must close that, to notice if tar fails.
        const keeper = openSync(pipe, constants.O_RDWR);
        const writer = new Socket({ fd: openSync(pipe, constants.O_WRONLY), readable: false });
        let program: Program | undefined;
        try {
          const step = await run('unpack');
          program = step.program;
          const line = await step.opened.finally(() => closeSync(keeper));
          if (line !== undefined) {
            await pipeline(await receive(), writer).catch(async (error) => {
              if (error.code === 'EPIPE') await requireSuccess(step.program);
              throw error;
            });
            writer.destroy();
          }
          await requireSuccess(program);
          await requireSuccess((await run('commit')).program);
        } finally {
          if (program === undefined) closeSync(keeper);
          writer.destroy();
          await program?.stop();
          await (await run('clean')).program.exited;
        }
      }),
  };
}

/** Keeps a slash at the end, which says that the path must be a folder. */
function absolute({ path, directory }: ArchivePlace): string {
  return isAbsolute(path) ? path : join(directory, path);
}

async function requireSuccess(program: Program): Promise<void> {
  const { code, signal } = await program.exited;
  const problems = program
    .output()
    .split('\n')
    .filter((line) => !harmless.test(line));
  if (code === 0 || (code === 1 && problems.length === 0 && program.output().includes('file changed')))
    return;
  throw new Error(problems.slice(0, 3).join(' ') || `tar has ended with ${signal ?? `exit code ${code}`}.`);
}
