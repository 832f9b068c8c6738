/**
 * Pipes for the output of programs. Node gives a child sockets, which Linux cannot open by a path. So `>/dev/stderr`
 * would fail, and so would a server that logs to /dev/stdout. Node cannot create a pipe, so this uses named ones.
 */
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runTool } from '../computer/tools.ts';

/** Starting `mkfifo` takes milliseconds, so one call makes the pipes for several programs. */
const PIPES_PER_CALL = 16;

/** The file descriptors of both ends. */
export interface Pipe {
  readonly read: number;
  readonly write: number;
}

const unused: Pipe[] = [];
let refill: Promise<void> | undefined;

/** Returns a new pipe without a name. The caller closes both ends. Rejects if the temporary folder is not writable. */
export async function newPipe(): Promise<Pipe> {
  while (unused.length === 0) {
    refill ??= makePipes().finally(() => {
      refill = undefined;
    });
    await refill;
  }
  return unused.pop()!;
}

export function closePipe({ read, write }: Pipe): void {
  closeSync(read);
  closeSync(write);
}

async function makePipes(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'skep-pipes-'));
  const paths = Array.from({ length: PIPES_PER_CALL }, (_, number) => join(folder, String(number)));
  try {
    // A program may run as another user, and must still be able to open its output. The folder keeps all others out.
    await runTool(['mkfifo', '-m', '666', ...paths]);
    for (const path of paths) {
      // The reading end comes first, because opening the other one would wait for it.
      const read = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
      unused.push({ read, write: openSync(path, constants.O_WRONLY) });
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}
