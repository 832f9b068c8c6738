/**
 * Copies files with the `tar` of the place where a program runs. The archive passes through a named pipe in a folder that the
 * agent and the program share. Unlike a program's output, that pipe makes a fast writer wait.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { isAbsolute, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { runTool } from '../computer/tools.ts';
import type { ArchivePlace, Archives, Program, Programs } from './programs.ts';

/** GNU's tar exits with 1 if a file has grown, which is normal for a log. BusyBox does not notice that. */
const harmless = /^open|file changed as we read it$|socket ignored$|^$/;

/** `folder` is the shared one. An image has its own copy of the script, and uses Skep's BusyBox. */
export function tarArchives(folder: string, isImage: boolean): Archives {
  const [command, ...script] = isImage
    ? ['/.skep/busybox', 'sh', '/.skep/skep-archive.sh']
    : ['sh', join(import.meta.dirname, 'skep-archive.sh')];

  /** `opened` resolves with the first line, or with undefined if the step ends before it. */
  async function start(programs: Programs, { directory, container }: ArchivePlace, args: readonly string[]) {
    const firstLine = Promise.withResolvers<string>();
    const onOutput = (chunk: Uint8Array, stream: string) => {
      if (stream === 'stdout') firstLine.resolve(Buffer.from(chunk).toString());
    };
    const program = await programs.start({
      command,
      args: [...script, ...args],
      directory,
      container,
      onOutput,
    });
    return { program, opened: Promise.race([firstLine.promise, program.exited.then(() => undefined)]) };
  }

  async function withPipe(use: (path: string) => Promise<void>): Promise<void> {
    const path = join(folder, `copy-${randomUUID()}`);
    await runTool(['mkfifo', '-m', '666', path]);
    await use(path).finally(() => rmSync(path, { force: true }));
  }

  return {
    pack: (programs, source, send) =>
      withPipe(async (pipe) => {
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
      withPipe(async (pipe) => {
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
