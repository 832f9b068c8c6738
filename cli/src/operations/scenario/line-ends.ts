/** Refuses a script with the line ends of Windows. A shell would only say that it is missing, or add a character to its last words. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { type GroupSpec, nodePathOf } from '@skep/contract';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { isInside } from './project.ts';

const MAX_SCRIPT_BYTES = 1_000_000;

/** Throws `CliError` if a command of a group names such a script in `folder`. */
export function requireUnixLineEnds(folder: string, groups: readonly GroupSpec[]): void {
  for (const group of groups) {
    const { join: ofJoin, leave, forget } = group.members ?? {};
    const words = [group.command, group.ready?.command, group.preStop, group.leader, ofJoin, leave, forget]
      .flat()
      .join(' ')
      .split(/[\s;&|()]+/);
    for (const word of words.filter((each) => /^(\.\/.+|[^/].*\.sh)$/.test(each))) {
      const path = sourceOf(word, group, folder);
      if (path === undefined || !existsSync(path)) continue;
      const file = statSync(path);
      if (!file.isFile() || file.size > MAX_SCRIPT_BYTES) continue;
      // An interpreter such as Python accepts CRLF, so only the first line of a script that runs by itself matters.
      const isRunByItself = ['', 'exec'].includes(words[words.indexOf(word) - 1] ?? '');
      const [first] = /^[^\n]*\r\n/.exec(readFileSync(path, 'utf8')) ?? [];
      if (first !== undefined && (word.endsWith('.sh') || (isRunByItself && first.startsWith('#!'))))
        throw usageError(
          `${printable(word)} has the line ends of Windows (CRLF), which a script must not have. Save it with LF.`,
        );
    }
  }
}

/** Where this computer has a file that a command names. Undefined for a file of an image. */
function sourceOf(word: string, { files, image, build }: GroupSpec, folder: string): string | undefined {
  if (files === undefined) return (image ?? build) === undefined ? join(folder, word) : undefined;
  const entry = files.find((each) => isInside(nodePathOf(each), word));
  return entry && join(folder, entry, relative(nodePathOf(entry), word));
}
