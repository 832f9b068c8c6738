/**
 * A process that outlives the command must not hold the caller's pipes and locks. The caller would wait for
 * it.
 */
import { closeSync, existsSync, openSync, readdirSync } from 'node:fs';
import { readOrEmpty } from './private-files.ts';

const O_CLOEXEC = 0o2000000;
const FILES = '/proc/self/fdinfo';

type Stdio = 'ignore' | 'pipe' | number;

/**
 * Calls `start` with the `stdio` for such a process. Node protects only the first 16 descriptors from a
 * child, and has no way to close the others. So this puts /dev/null in their places.
 */
export function withoutInheritedFiles<T>(
  standard: readonly [Stdio, Stdio, Stdio],
  start: (stdio: Stdio[]) => T,
): T {
  const inherited = (existsSync(FILES) ? readdirSync(FILES) : []).filter((name) => {
    const flags = /^flags:\s*(\d+)/m.exec(readOrEmpty(`${FILES}/${name}`))?.[1];
    return flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
  });
  const nothing = openSync('/dev/null', 'r');
  const length = Math.max(standard.length - 1, ...inherited.map(Number)) + 1;
  try {
    return start(
      Array.from(
        { length },
        (_, at) => standard[at] ?? (inherited.includes(String(at)) ? nothing : 'ignore'),
      ),
    );
  } finally {
    closeSync(nothing);
  }
}
