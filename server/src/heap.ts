import { setFlagsFromString } from 'node:v8';

/**
 * Makes V8 collect garbage earlier. By default it lets the heap grow to four times the live data, and the long polls
 * of a large cluster fill that space within a minute.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--heap-growing-percent=50');
}
