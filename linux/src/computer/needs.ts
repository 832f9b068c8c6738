/** Tests whether this computer can create namespaces and shape their networks. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { sizeProblem } from './kernel-limits.ts';
import {
  containerSecurityOptions,
  describeRemedy,
  installing,
  isInContainer,
  type Remedy,
  USE_THE_CONTAINER,
} from './remedies.ts';
import { SYSTEM_PATH, UNSHARE } from './tools.ts';

const TOOLS_PATH = `PATH=${SYSTEM_PATH}:$PATH`;
const MODULES = 'veth bridge sch_tbf nf_tables';
/** The bit of the capability to create namespaces and to mount. See capabilities(7). */
const CAP_SYS_ADMIN = 21n;

/**
 * The conditions for kernel shaping on Linux. Each has a shell script that tests it. A script also fails if an earlier
 * condition is not met, so only the first remedy is certain to be needed.
 */
export const namespaceNeeds: readonly { name: string; script: string; remedy(): Remedy }[] = [
  {
    name: 'iproute2, nftables, iptables and Python',
    script: `${TOOLS_PATH}; for tool in ip tc nft iptables-restore python3; do command -v $tool || exit; done`,
    remedy: () => installing('iproute2 nftables iptables python3'),
  },
  {
    name: 'permission to create user namespaces',
    script: `${TOOLS_PATH}; ${UNSHARE} sh -ec 'echo 1 >/proc/sys/net/ipv4/ip_forward; unshare --map-user=1 true'`,
    remedy() {
      const fix =
        'sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0 kernel.unprivileged_userns_clone=1';
      if (!isInContainer()) return { fix };
      // This container has the right options, so its host must be the obstacle. Ubuntu 24.04 has such a rule.
      if (process.env.SKEP_CONTAINER === '1') return onTheEngine(fix);
      const options = containerSecurityOptions.map((option) => `--security-opt ${option}`).join(' ');
      return {
        advice: `Start this container with \`${options}\`, which weakens its isolation. Skep's .devcontainer and \`skep container\` do that.`,
      };
    },
  },
  {
    name: 'IPC namespaces, and PID namespaces with a /proc of their own',
    script: `${TOOLS_PATH}; ${UNSHARE} --ipc --pid --fork --mount-proc env --ignore-signal=CHLD sh -c 'echo 9 >/proc/sys/kernel/ns_last_pid'`,
    remedy: () => ({
      advice: `Skep needs a kernel with CONFIG_IPC_NS and CONFIG_CHECKPOINT_RESTORE, and coreutils 8.31 or later. ${USE_THE_CONTAINER}`,
    }),
  },
  {
    // See `accessTo` in ../namespaces/holder.ts. With BusyBox's, programs would stay outside their PID namespace.
    name: 'a `timeout` that runs its command as a child',
    script: `${TOOLS_PATH}; timeout 0 sh -c "[ \\$PPID != $$ ]" || exit`,
    remedy: () => installing('coreutils'),
  },
  {
    name: 'the kernel modules for shaping',
    script: `${TOOLS_PATH}; ${UNSHARE} sh -ec 'ip link add type veth; ip link add type bridge; nft add table ip t
      tc qdisc add dev lo root tbf rate 1mbit burst 16k latency 1ms'`,
    remedy: () => loading(MODULES),
  },
];

/** A further condition, only for download limits. The agent queues incoming packets with either module. */
export const downloadLimitNeed = {
  name: 'the kernel module ifb or nft_fwd_netdev',
  script: `${TOOLS_PATH}; ${UNSHARE} sh -c 'ip link add type ifb ||
    nft "add table netdev t; add chain netdev t c; add rule netdev t c fwd to lo"'`,
  remedy: () => loading('ifb'),
};

/** Resets a connection on loopback. The script fails if the connection is still there. */
const RESET_SCRIPT = `${TOOLS_PATH}; ${UNSHARE} sh -ec 'ip link set lo up; python3 -c "$0"' '
import socket, subprocess
server = socket.create_server(("127.0.0.1", 1))
client = socket.create_connection(("127.0.0.1", 1))
subprocess.run(["ss", "--tcp", "--kill", "dport = :1"])
exit(client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0)'`;

function loading(modules: string): Remedy {
  const fix = `sudo modprobe -a ${modules}`;
  return isInContainer() ? onTheEngine(fix) : { fix };
}

function onTheEngine(fix: string): Remedy {
  return {
    advice: `A container cannot change that. Run \`${fix}\` on the computer or virtual machine of its engine.`,
  };
}

/** Each function says why this computer cannot do something and how to change that, or returns undefined. */
export const computerProblems = {
  linuxProblem,
  kernelProblem,
  downloadLimitProblem,
  resetProblem,
  rootProblem,
  sizeProblem,
};

function linuxProblem(): string | undefined {
  return process.platform === 'linux' ? undefined : `That needs Linux. ${USE_THE_CONTAINER}`;
}

let isProven = false;

function kernelProblem(): string | undefined {
  if (process.platform !== 'linux') return linuxProblem();
  const unmet = isProven
    ? undefined
    : namespaceNeeds.find(({ script }) => spawnSync('/bin/sh', ['-c', script]).status !== 0);
  isProven = unmet === undefined;
  return (
    unmet &&
    `This ${isInContainer() ? 'container' : 'computer'} lacks ${unmet.name}. ${describeRemedy(unmet.remedy())}`
  );
}

let canLimitDownloads = false;

function downloadLimitProblem(): string | undefined {
  const { name, script, remedy } = downloadLimitNeed;
  canLimitDownloads ||= spawnSync('/bin/sh', ['-c', script]).status === 0;
  if (canLimitDownloads) return undefined;
  return `A download limit needs ${name}. ${describeRemedy(remedy())} If the kernel has neither, remove \`down\`.`;
}

let canReset = false;

function resetProblem(): string | undefined {
  // The refusal of kernel shaping says more.
  canReset ||= kernelProblem() !== undefined || spawnSync('/bin/sh', ['-c', RESET_SCRIPT]).status === 0;
  if (canReset) return undefined;
  return 'This kernel cannot reset connections, because it lacks CONFIG_INET_DIAG_DESTROY. Use another kernel, or remove this fault.';
}

/** False in an ordinary container, in which even root lacks the capability. */
function mayRootMount(): boolean {
  const [, bounds] = /^CapBnd:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))!;
  return ((BigInt(`0x${bounds}`) >> CAP_SYS_ADMIN) & 1n) === 1n;
}

function rootProblem(user?: string): string | undefined {
  if (process.platform !== 'linux' || !mayRootMount())
    return 'That needs root on Linux, outside a container. Use a Linux computer or a virtual machine.';
  if (process.getuid!() !== 0) return 'That needs root on Linux. Run Skep as root.';
  const isUnknown = user !== undefined && spawnSync('id', [user]).status !== 0;
  return isUnknown
    ? `This computer has no user ${user}. Add it with \`useradd --system ${user}\`.`
    : undefined;
}
