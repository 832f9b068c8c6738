/** Starts the Python scripts of this folder, which make the system calls that Node lacks. */
import { execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

/** The system's Python starts much faster than the shim of a version manager. */
export const toolsPath = () => `/usr/sbin:/usr/bin:/sbin:/bin:${process.env.PATH}`;

/** The command line of a script of this folder. */
export const python = (script: string) => ['python3', '-IS', join(import.meta.dirname, script)];

/** Resolves with the output of a system tool when it has ended. Rejects if it fails. */
export function runTool([command, ...args]: readonly string[]) {
  return promisify(execFile)(command!, args, { env: { PATH: toolsPath() } });
}

/**
 * Until `signal` aborts, each process that writes to `path` gets its own file in the same folder. Resolves when that
 * has begun. Before `firstWriter` resolves, there is nothing to read. Rejects without Python, or if the file system
 * has no leases.
 */
export type SeparateWriters = (
  path: string,
  signal: AbortSignal,
) => Promise<{ firstWriter: Promise<unknown> }>;

/** A running skep-assertion-files.py, which describes the lines that pass between the two. */
class AssertionFiles {
  /** Resolves when the script has ended, or could not start. */
  readonly lost: Promise<Error>;
  readonly #send: (request: object) => void;
  readonly #listeners = new Map<number, (answer: { error?: string; hasWriter?: true }) => void>();
  #lastId = 0;

  constructor() {
    const [command, ...args] = python('skep-assertion-files.py');
    const child = spawn(command!, args, { env: { PATH: toolsPath() }, stdio: ['pipe', 'pipe', 'inherit'] });
    this.lost = new Promise((resolve) => {
      child.on('error', resolve).on('exit', () => resolve(new Error('The helper for assertions has ended.')));
    });
    child.stdin.on('error', () => undefined);
    this.#send = (request) => child.stdin.write(`${JSON.stringify(request)}\n`);
    createInterface({ input: child.stdout }).on('line', (line) => {
      const answer = JSON.parse(line);
      this.#listeners.get(answer.id)?.(answer);
    });
  }

  async separate(path: string, signal: AbortSignal): ReturnType<SeparateWriters> {
    signal.throwIfAborted();
    const id = ++this.#lastId;
    const begun = Promise.withResolvers<Error | undefined>();
    const written = Promise.withResolvers<void>();
    this.#listeners.set(id, ({ error, hasWriter }) => {
      begun.resolve(error === undefined ? undefined : new Error(error));
      if (hasWriter) written.resolve();
    });
    signal.addEventListener('abort', () => {
      begun.resolve(signal.reason);
      this.#listeners.delete(id);
      this.#send({ id });
    });
    this.#send({ id, link: path });
    const error = await Promise.race([begun.promise, this.lost]);
    if (error !== undefined) throw error;
    return { firstWriter: Promise.race([written.promise, this.lost]) };
  }
}

let running: AssertionFiles | undefined;

/** All agents of this process share one script. The first call starts it. */
export function assertionFiles(): AssertionFiles {
  running ??= new AssertionFiles();
  return running;
}

export const separateWriters: SeparateWriters = (path, signal) => assertionFiles().separate(path, signal);
