import type { SqlStatement } from './host.ts';

/** Estimates the bytes that a transaction writes, for models of disk speed: one page plus its values. */
export function bytesWrittenBy(statements: readonly SqlStatement[]): number {
  let bytes = 4096;
  for (const [, ...values] of statements)
    for (const value of values) bytes += value === null || typeof value === 'number' ? 8 : value.length;
  return bytes;
}
