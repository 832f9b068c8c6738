/** Copies files with the `tar` of the place where a program runs. The archive passes through a named pipe. */
import { closeSync, constants, openSync } from 'node:fs';
import { open, readFile, rm, writeFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { SerialQueue } from '@skep/host/timing';
import { VOLUMES_FOLDER } from './container-layout.ts';
import { startScript, withPipe } from './named-pipes.ts';
import type { ArchivePlace, Archives, ArchiveTarget, Program, Programs } from './programs.ts';

/** An archive ends with this many zeros. */
const END_BYTES = 1_024;

/**
 * `folder` is the shared one. `diskFolder` lasts as long as the program's files. While a copy to the node is unfinished, a file
 * there names it, so that the next machine can undo it.
 */
export function tarArchives(folder: string, isImage: boolean, diskFolder = folder): Archives {
  const recordFile = join(diskFolder, 'unfinished-copy');
  const queue = new SerialQueue();
  function start(programs: Programs, place: ArchivePlace & { name?: string }, args: readonly string[]) {
    const { directory, container, path, name = '.' } = place;
    const isAllData = isImage && resolve(directory, path, name) === directory;
    const env = { SKEP_VOLUMES: isAllData ? join(directory, '..', VOLUMES_FOLDER) : '' };
    return startScript(programs, isImage, ['skep-archive.sh', ...args], { directory, container, env });
  }

  async function settle(programs: Programs, place: Omit<ArchivePlace, 'path'>): Promise<void> {
    const record = await readFile(recordFile, 'utf8').catch((error) =>
      error.code === 'ENOENT' ? undefined : Promise.reject(error),
    );
    if (record === undefined) return;
    // The copy begins only after its record is complete.
    const [path = '', name = '', id = '', end] = record.split('\0');
    if (end !== undefined) {
      const target = { ...place, path, name };
      const { program } = await start(programs, target, ['clean', '', absolute(target), name, id]);
      await requireSuccess(program).catch((error) => {
        throw new Error(`Skep cannot undo an unfinished copy to ${path}. ${error.message}`);
      });
    }
    await rm(recordFile, { force: true });
  }

  const whenSettled: Archives['whenSettled'] = (programs, place, task) =>
    queue.run(() => settle(programs, place).then(task));

  const pack: Archives['pack'] = (programs, source, send) =>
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
    });

  const unpack: Archives['unpack'] = (programs, target, receive) =>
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
          await pipeline(requireEnd(await receive()), writer).catch(async (error) => {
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
      }
    });

  return {
    whenSettled,
    async pack(programs, source, send) {
      await whenSettled(programs, source, async () => undefined);
      await pack(programs, source, send);
    },
    unpack: (programs, target, receive) =>
      whenSettled(programs, target, async () => {
        try {
          await saveRecord(recordFile, target);
          await unpack(programs, target, receive);
        } finally {
          await settle(programs, target);
        }
      }),
  };
}

async function saveRecord(file: string, { path, name, id }: ArchiveTarget): Promise<void> {
  await writeFile(file, `${path}\0${name}\0${id}\0`, { flush: true });
  const folder = await open(dirname(file));
  await folder.sync().finally(() => folder.close());
}

/** tar accepts an archive that breaks off between two files. */
async function* requireEnd(archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let end = Buffer.alloc(0);
  for await (const chunk of archive) {
    end = Buffer.concat([end, chunk.subarray(-END_BYTES)]).subarray(-END_BYTES);
    yield chunk;
  }
  if (!end.equals(Buffer.alloc(END_BYTES))) throw new Error('The archive is incomplete.');
}

/** Keeps a slash at the end, which says that the path must be a folder. */
function absolute({ path, directory }: ArchivePlace): string {
  return isAbsolute(path) ? path : join(directory, path);
}

async function requireSuccess(program: Program): Promise<void> {
  const { code, signal } = await program.exited;
  if (code === 0) return;
  const problems = program
    .output()
    .split('\n')
    .filter((line) => !/^open|^$/.test(line));
  // The script's own reason comes last.
  throw new Error(problems.slice(-3).join(' ') || `tar has ended with ${signal ?? `exit code ${code}`}.`);
}
