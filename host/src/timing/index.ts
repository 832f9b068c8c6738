/**
 * Decides when work may run: sleeps, retries, rate limits and queues. Every workspace uses these, so do not write
 * another one. A caller keeps its own numbers, such as the first delay of a retry, at the top of its file.
 */
export * from './backoff.ts';
export * from './for-each-limit.ts';
export * from './semaphore.ts';
export * from './serial-queue.ts';
export * from './sleep.ts';
export * from './token-bucket.ts';
