/** Scenarios for `skep run --cluster`. The tests of all runners share this. */
import type { Running } from 'skep/testing';

export const redisWorkload = {
  nodes: 'db',
  add: 'redis-cli -e sadd test $SKEP_VALUE',
  read: 'redis-cli -e smembers test',
  rate: 3,
};

export const REDIS_COMMAND = 'exec redis-server --dir $SKEP_DATA --appendonly yes --appendfsync always';

/** Resolves once the command has printed this text to standard error. Rejects if it ends first. */
export function untilPrinted({ child, finished }: Running, text: string): Promise<void> {
  let printed = '';
  return new Promise((resolve, reject) => {
    child.stderr!.on('data', (chunk) => {
      printed += chunk;
      if (printed.includes(text)) resolve();
    });
    void finished.then(({ stdout, stderr }) => reject(new Error(`No "${text}" in: ${stderr}${stdout}`)));
  });
}
