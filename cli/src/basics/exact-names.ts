/** Recovers file names that are not valid UTF-8. Node replaces such bytes, but Linux keeps them in /proc. */
import { readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { decodeFileName, encodeFileName } from '@skep/host/bytes';

const lossyUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Returns the original arguments, decoded with `decodeFileName`. */
export function exactArgs(given: readonly string[]): readonly string[] {
  if (!given.some((word) => word.includes('\ufffd'))) return given;
  // Try the parent first. If bin/skep.js switched to a newer Node, only the parent has the original bytes.
  for (const pid of [process.ppid, process.pid]) {
    const args = argsOf(pid).slice(-given.length);
    const isSame = given.every((word, index) => word === lossyUtf8.decode(args[index]));
    if (isSame) return args.map(decodeFileName);
  }
  return given;
}

/** The program and the arguments of a process. */
function argsOf(pid: number): Buffer[] {
  const args: Buffer[] = [];
  let rest: Buffer;
  try {
    rest = readFileSync(`/proc/${pid}/cmdline`);
  } catch {
    return args;
  }
  for (let end = rest.indexOf(0); end >= 0; end = rest.indexOf(0)) {
    args.push(rest.subarray(0, end));
    rest = rest.subarray(end + 1);
  }
  return args;
}

/** Returns the working directory, decoded with `decodeFileName`. */
export function workingFolder(): string {
  const folder = process.cwd();
  if (!folder.includes('\ufffd') || process.platform !== 'linux') return folder;
  return decodeFileName(readlinkSync('/proc/self/cwd', 'buffer'));
}

/** Resolves the symbolic links in a path. Throws if the path does not exist. */
export function realPath(path: string): string {
  return decodeFileName(realpathSync.native(Buffer.from(encodeFileName(path)), 'buffer'));
}
