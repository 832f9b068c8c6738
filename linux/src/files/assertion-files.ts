/** Runs skep-assertion-files.py, which gives each writer of a path its own file. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { python, toolsPath } from '../computer/tools.ts';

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
  readonly #firstLine: Promise<unknown>;
  readonly #send: (request: object) => void;
  readonly #listeners = new Map<number, (answer: { error?: string; hasWriter?: true }) => void>();
  #lastId = 0;

  constructor() {
    const [command, ...args] = python(join(import.meta.dirname, 'skep-assertion-files.py'));
    const child = spawn(command!, args, { env: { PATH: toolsPath() }, stdio: ['pipe', 'pipe', 'inherit'] });
    this.lost = new Promise((resolve) => {
      child.on('error', resolve).on('exit', () => resolve(new Error('The helper for assertions has ended.')));
    });
    child.stdin.on('error', () => undefined);
    this.#send = (request) => child.stdin.write(`${JSON.stringify(request)}\n`);
    const lines = createInterface({ input: child.stdout });
    this.#firstLine = once(lines, 'line');
    lines.on('line', (line) => {
      const answer = JSON.parse(line);
      this.#listeners.get(answer.id)?.(answer);
    });
  }

  /** Rejects if the script could not start. */
  async started(): Promise<void> {
    const result = await Promise.race([this.#firstLine, this.lost]);
    if (result instanceof Error) throw result;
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
