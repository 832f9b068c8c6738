/**
 * Compares a cluster with the limits of the kernel. At such a limit, nodes would fail with misleading errors such as
 * "No space left on device". The needs are minimums: they count one thread for each program, and no other software.
 */
import { join } from 'node:path';
import { cgroupFolders, type ReadFile, readOrEmpty } from './cgroups.ts';

/** The nodes that are to run on this computer. */
export interface Size {
  readonly nodes: number;
  /** How many of the nodes run programs. With namespaces, these are holders. */
  readonly programs: number;
  /** Whether the nodes have namespaces. */
  readonly shapesInKernel: boolean;
}

interface Limit {
  readonly name: string;
  /** NaN if this computer has no such limit. */
  readonly value: number;
  howToSet(value: number): string;
}

// These were counted in /proc. Linux counts each thread as a process.
const threads = { base: 36, perSharedAgent: 8, perOwnAgent: 11 };
/** The limit applies to each process, so these are the files of the process that has the most. */
const openFiles = { base: 26, perSharedAgent: 9, perOwnAgent: 1 };
/** The advice leaves room for the programs, and for other software. */
const HEADROOM = 4;

/** Names each limit that is too low for a cluster on processes, and says how to raise it. */
export function sizeProblem(size: Size, read: ReadFile = readOrEmpty): string | undefined {
  const problems = needsOf(size, read).flatMap(([needed, what, ...limits]) =>
    limits
      .filter(({ value }) => value < needed)
      .map(({ name, value, howToSet }) => {
        const problem = `The cluster needs at least ${needed} ${what}, but ${name} is ${value}.`;
        return `${problem} Raise it with ${howToSet(HEADROOM * needed)}.`;
      }),
  );
  return problems.length === 0 ? undefined : `${problems.join(' ')} Or use fewer nodes.`;
}

function needsOf(
  { nodes, programs, shapesInKernel }: Size,
  read: ReadFile,
): [needed: number, what: string, ...Limit[]][] {
  const sysctl = (name: string): Limit => ({
    name,
    value: Number.parseInt(read(`/proc/sys/${name.replace('.', '/')}`), 10),
    howToSet: (value) => `\`sudo sysctl ${name}=${value}\``,
  });
  const ulimit = (name: string, row: RegExp): Limit => ({
    name: `RLIMIT_${name.toUpperCase()}`,
    value: Number(row.exec(read('/proc/self/limits'))?.[1]),
    howToSet: (value) => `\`sudo prlimit --pid $$ --${name}=${value}\` in the shell that starts Skep`,
  });
  const holders = shapesInKernel ? programs : 0;
  const withRouter = shapesInKernel ? nodes + 1 : 0;
  const total = (cost: typeof threads) =>
    cost.base + cost.perSharedAgent * holders + cost.perOwnAgent * (nodes - holders);
  const threadLimits = [sysctl('kernel.threads-max'), sysctl('kernel.pid_max'), ...cgroupLimits(read)];
  const isRoot = /^Uid:\s+0\s/m.test(read('/proc/self/status'));
  if (!isRoot) threadLimits.push(ulimit('nproc', /^Max processes +(\d+)/m));
  return [
    [withRouter, 'network namespaces', sysctl('user.max_net_namespaces')],
    [withRouter, 'user namespaces', sysctl('user.max_user_namespaces')],
    [holders, 'mount namespaces', sysctl('user.max_mnt_namespaces')],
    [holders, 'PID namespaces', sysctl('user.max_pid_namespaces')],
    [holders, 'IPC namespaces', sysctl('user.max_ipc_namespaces')],
    [holders, 'UTS namespaces', sysctl('user.max_uts_namespaces')],
    [total(threads), 'processes and threads', ...threadLimits],
    [total(openFiles), 'open files', ulimit('nofile', /^Max open files +(\d+)/m)],
  ];
}

/** The limits of this process's cgroup and of all cgroups above it. */
function cgroupLimits(read: ReadFile): Limit[] {
  return cgroupFolders('pids', read).map((folder) => {
    const name = join(folder, 'pids.max');
    return {
      name,
      value: Number.parseInt(read(name), 10),
      howToSet: (value) => `systemd's \`TasksMax=${value}\`, or a container's \`--pids-limit ${value}\``,
    };
  });
}
