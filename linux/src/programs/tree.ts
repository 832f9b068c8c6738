/** Pauses and resumes the programs that an agent has started, which have their own process groups. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { identifyProcess, signalProcess } from '@skep/host/process-identity';

interface Listed {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
}

/** A guard must keep running, because it kills its program if the paused agent is killed. */
const GUARD_NAME = 'skep-guard';

/** Signals all descendants of a process, parents first. */
export function signalDescendants(pid: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
  const children = Map.groupBy(
    existsSync('/proc/self/status') ? listFromProc() : listFromPs(),
    ({ parent }) => parent,
  );
  const family = new Set([pid]);
  for (const parent of family) {
    for (const child of children.get(parent) ?? []) {
      const identity = identifyProcess(child.pid);
      if (identity === undefined || child.command.includes(GUARD_NAME)) continue;
      signalProcess(identity, signal);
      family.add(child.pid);
    }
  }
}

function listFromProc(): Listed[] {
  return readdirSync('/proc')
    .map(Number)
    .filter(Boolean)
    .flatMap((pid) => {
      const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8');
      try {
        return { pid, parent: Number(/^PPid:\s*(\d+)/m.exec(read('status'))?.[1]), command: read('cmdline') };
      } catch {
        // The process has just exited.
        return [];
      }
    });
}

function listFromPs(): Listed[] {
  const table = execFileSync('ps', ['-Aww', '-o', 'pid,ppid,args'], { encoding: 'utf8', maxBuffer: 64e6 });
  return [...table.matchAll(/^ *(\d+) +(\d+) (.*)/gm)].map(([, pid, parent, command]) => ({
    pid: Number(pid),
    parent: Number(parent),
    command: command!,
  }));
}
