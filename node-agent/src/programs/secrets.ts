/** Fetches the secrets of a machine once. They stay in memory, so the program can restart without the control API. */
import { secretsFingerprint } from '@skep/contract/cluster/secrets';
import { messageOf } from '@skep/contract/unknown-values';
import { fromBase64, toHex } from '@skep/host/bytes';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';

const retry: Backoff = { firstMs: 500, maxMs: 15_000 };
const REQUEST_MS = 60_000;

/**
 * Tries until it has them, because a new machine would lack them too. `onProblem` gets each reason. Resolves with their
 * `secretsFingerprint`, unless the node has none. Rejects with the signal's reason.
 */
export async function fetchSecrets(
  { host, config, client, writeSecrets }: MachineContext,
  signal: AbortSignal,
  onProblem: (problem: string) => void,
): Promise<string | undefined> {
  if (config.secretsDirectory === undefined) return undefined;
  for (let failures = 0; ; failures++) {
    const request = { params: { cluster: config.cluster }, signal, timeoutMs: REQUEST_MS };
    const files = await client()
      .getSecrets(request)
      .catch((error) => {
        signal.throwIfAborted();
        onProblem(messageOf(error));
      });
    if (files) {
      await writeSecrets!(new Map(Object.entries(files).map(([name, value]) => [name, fromBase64(value)])));
      return toHex(secretsFingerprint(host.compute, config.joinSecret, files));
    }
    await sleep(host.clock, backoffMs(retry, failures), signal);
  }
}
