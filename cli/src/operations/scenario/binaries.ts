/** Refuses a program that was compiled for other machines than the nodes, before those machines cost time or money. */
import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { type Architecture, nodePathOf, type ScenarioPlan } from '@skep/contract';
import { usageError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import { isInside } from './project.ts';

type Group = NonNullable<ScenarioPlan['cluster']['groups']>[string];

const HEADER_BYTES = 64;
/** The position of `e_machine` in an ELF header. See elf(5). */
const E_MACHINE_OFFSET = 18;
/** By `e_machine`. A processor with 64 bits usually also runs the programs of its predecessor with 32 bits. */
const elfMachines: Record<number, Architecture> = { 3: 'amd64', 62: 'amd64', 40: 'arm64', 183: 'arm64' };
/** By `EI_OSABI`. Programs for Linux have 0 or 3. */
const elfSystems: Record<number, string> = { 2: 'NetBSD', 6: 'Solaris', 9: 'FreeBSD', 12: 'OpenBSD' };
const EI_OSABI_OFFSET = 7;
/** The first bytes of a Mach-O file with 64 bits, and of one with several architectures. */
const machOSigns = ['cffaedfe', 'cafebabe'];

/** Names the machines that a file was compiled for, such as `Linux on arm64`. Undefined if it is no known binary. */
function targetOfBinary(header: Buffer): string | undefined {
  if (header.length < HEADER_BYTES) return undefined;
  const sign = header.toString('hex', 0, 4);
  if (machOSigns.includes(sign)) return 'macOS';
  // A text can begin with MZ too, but it has no zero bytes.
  if (header.toString('latin1', 0, 2) === 'MZ' && header.subarray(2, 8).includes(0)) return 'Windows';
  if (sign !== '7f454c46') return undefined;
  const architecture = elfMachines[header.readUInt16LE(E_MACHINE_OFFSET)] ?? 'another architecture';
  return `${elfSystems[header[EI_OSABI_OFFSET]!] ?? 'Linux'} on ${architecture}`;
}

/** Throws `CliError` if the command of a group is a binary in its `files` that the nodes cannot run. */
export function requireFittingBinaries(
  folder: string,
  groups: readonly Group[],
  architecture: Architecture,
): void {
  const wanted = `Linux on ${architecture}`;
  for (const { command, files = [] } of groups) {
    const program = programOf(command);
    // The system looks for a name without a slash in PATH.
    if (!program?.includes('/')) continue;
    const entry = files.find((each) => isInside(nodePathOf(each), program));
    if (entry === undefined) continue;
    const target = targetOfBinary(headerOf(join(folder, entry, relative(nodePathOf(entry), program))));
    if (target === undefined || target === wanted) continue;
    throw usageError(
      `${printable(program)} is a program for ${target}, but the nodes run ${wanted}. Compile it for them in \`setup\`, ` +
        'as in `GOOS=linux GOARCH=$SKEP_ARCH go build`. Or give the group a Dockerfile, and name its folder in `build`.',
    );
  }
}

/** The first word of a command. In a shell command, `exec` and variables may come before it. */
function programOf(command: Group['command']): string | undefined {
  if (typeof command !== 'string') return command && String(command[0]);
  const words = command.trim().split(/[\s;&|]+/);
  return words.find((word) => word !== 'exec' && !/^\w+=/.test(word));
}

function headerOf(path: string): Buffer {
  if (!existsSync(path) || !statSync(path).isFile()) return Buffer.alloc(0);
  const header = Buffer.alloc(HEADER_BYTES);
  const file = openSync(path, 'r');
  try {
    return header.subarray(0, readSync(file, header));
  } finally {
    closeSync(file);
  }
}
