/** The kernel kills a process if its container or the whole computer has no memory left. */
import { readOrEmpty } from './cgroups.ts';

/**
 * Counts those kills on the whole computer since its boot. It is 0 on other systems than Linux. A container's own counter
 * would not do, because Kubernetes kills the whole container, and its counter with it.
 */
export function countMemoryKills(): number {
  return Number(/^oom_kill (\d+)/m.exec(readOrEmpty('/proc/vmstat'))?.[1] ?? 0);
}
