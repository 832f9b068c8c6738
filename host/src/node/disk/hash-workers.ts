/** Threads that read and hash ranges of files. They start on demand, and exit when they have no more work. */
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import type { HashAlgorithm } from '../../host.ts';

interface Job {
  readonly algorithm: HashAlgorithm;
  readonly fd: number;
  readonly position: number;
  readonly length: number;
}

interface Member {
  readonly worker: Worker;
  /** Receive the results of the pending jobs, in order. */
  readonly waiting: ((digest: Uint8Array | undefined) => void)[];
  idleTimer?: NodeJS.Timeout;
}

const IDLE_MS = 1_000;

/** The thread's program. It is text, so that no bundle needs a second file. The buffer fits into the CPU cache. */
const PROGRAM = `
  const { createHash } = process.getBuiltinModule('node:crypto');
  const { readSync } = process.getBuiltinModule('node:fs');
  const { parentPort } = process.getBuiltinModule('node:worker_threads');
  const buffer = Buffer.alloc(256 * 1024);
  function digestOf({ algorithm, fd, position, length }) {
    const digest = createHash(algorithm);
    for (let done = 0; done < length; ) {
      const got = readSync(fd, buffer, 0, Math.min(buffer.length, length - done), position + done);
      if (got === 0) return undefined;
      digest.update(buffer.subarray(0, got));
      done += got;
    }
    return new Uint8Array(digest.digest());
  }
  parentPort.on('message', (job) => parentPort.postMessage(digestOf(job)));
`;

const members = new Set<Member>();

/** Resolves with undefined if the file is too short or cannot be read. The caller then finds the cause itself. */
export function hashInWorker(job: Job): Promise<Uint8Array | undefined> {
  let [member] = [...members].sort((one, other) => one.waiting.length - other.waiting.length);
  if (member === undefined || (member.waiting.length > 0 && members.size < availableParallelism()))
    member = start();
  const { worker, waiting, idleTimer } = member;
  clearTimeout(idleTimer);
  worker.ref();
  worker.postMessage(job);
  return new Promise((resolve) => waiting.push(resolve));
}

function start(): Member {
  const { Worker } = process.getBuiltinModule('node:worker_threads');
  const worker = new Worker(PROGRAM, { eval: true, name: 'skep-hash', execArgv: [] });
  const member: Member = { worker, waiting: [] };
  const stop = (): void => {
    members.delete(member);
    void worker.terminate();
  };
  worker.on('message', (digest) => {
    member.waiting.shift()?.(digest);
    if (member.waiting.length > 0) return;
    worker.unref();
    member.idleTimer = setTimeout(stop, IDLE_MS).unref();
  });
  worker.on('error', stop).on('exit', () => {
    members.delete(member);
    for (const resolve of member.waiting.splice(0)) resolve(undefined);
  });
  members.add(member);
  return member;
}
