/**
 * Shapes a container's link with `tc`. All commands run inside the container's network namespace, so this
 * computer's interfaces stay untouched and the settings vanish with the container. The container has no
 * capabilities, so its client cannot lift the limits.
 */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import type { ClientSupport } from '@skep/contract';
import type { KernelLink } from '../../ports/launcher.ts';

const run = promisify(execFile);

/** Max queueing delay, similar to that of a home router. */
const QUEUE_MS = 100;

/** Finds out what the kernel can shape for this user, by trying it in a temporary network namespace. */
export function probeKernel(): ClientSupport['kernel'] {
  const works = (link: KernelLink) => {
    const script = ['ip link add eth0 type veth peer name other', ...shapingCommands(link)].join('\n');
    return spawnSync('unshare', ['--net', 'sh', '-ec', script]).status === 0;
  };
  const rates = { upBytesPerSecond: 1e6, downBytesPerSecond: 1e6 };
  if (!works(rates)) return 'none';
  return works({ ...rates, delayMs: 1 }) ? 'netem' : 'rates';
}

/** Shapes `eth0` in the namespace of a process. Idempotent. Rejects unless that interface has `address`. */
export async function shapeLink(pid: number, address: string, link: KernelLink): Promise<void> {
  const commands = shapingCommands(link);
  if (commands.length === 0) return;
  // The pid may have been reused, or may belong to an engine in another pid namespace.
  const guard = 'ip -o address show dev eth0 | grep -qF " $0/"';
  await run('nsenter', [`--target=${pid}`, '--net', 'sh', '-ec', [guard, ...commands].join('\n'), address]);
}

function shapingCommands(link: KernelLink): string[] {
  const outgoing = rateLimit(link.upBytesPerSecond);
  // netem belongs at the receiver. At the sender, TCP would see the delayed packets as its own backlog.
  const incoming = [...impairments(link), ...rateLimit(link.downBytesPerSecond)];
  if (incoming.length === 0) return chain('eth0', outgoing);
  // The kernel queues only outgoing packets, so incoming ones take a detour through an ifb device.
  return [
    ...chain('eth0', outgoing),
    'ip link show incoming >/dev/null 2>&1 || ip link add incoming up type ifb',
    ...chain('incoming', incoming),
    'tc qdisc del dev eth0 ingress 2>/dev/null || true',
    'tc qdisc add dev eth0 ingress',
    'tc filter add dev eth0 ingress protocol ip u32 match u32 0 0 action mirred egress redirect dev incoming',
  ];
}

/** Makes each queue the child of the previous one. */
function chain(device: string, queues: readonly string[]): string[] {
  return queues.map(
    (queue, at) =>
      `tc qdisc replace dev ${device} ${at === 0 ? 'root' : `parent ${at}:1`} handle ${at + 1}: ${queue}`,
  );
}

function rateLimit(bytesPerSecond: number | undefined): string[] {
  if (bytesPerSecond === undefined) return [];
  // The bucket must last for one tick of the kernel's timer, which is at most 10 ms.
  const burstBytes = Math.max(16_384, Math.round(bytesPerSecond / 100));
  return [`tbf rate ${Math.round(bytesPerSecond * 8)}bit burst ${burstBytes} latency ${QUEUE_MS}ms`];
}

function impairments({ delayMs = 0, jitterMs = 0, lossRate = 0 }: KernelLink): string[] {
  if (!(delayMs || jitterMs || lossRate)) return [];
  // Skep's jitter only adds delay, while netem's varies it in both directions.
  return [`netem limit 100000 delay ${delayMs + jitterMs / 2}ms ${jitterMs / 2}ms loss ${lossRate * 100}%`];
}
