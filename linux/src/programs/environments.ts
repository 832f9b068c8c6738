/** Finds processes by their environment variables. */
import { readdirSync, readFileSync } from 'node:fs';

/**
 * Whether a running process has this `NAME=value` in its initial environment. Skips processes that this user
 * cannot inspect, and returns false on systems without /proc.
 */
export function isStartedWith(entry: string): boolean {
  let names: string[];
  try {
    names = readdirSync('/proc');
  } catch {
    return false;
  }
  return names.some((name) => {
    if (!/^\d+$/.test(name)) return false;
    try {
      return readFileSync(`/proc/${name}/environ`, 'utf8').split('\0').includes(entry);
    } catch {
      return false;
    }
  });
}
