/**
 * The control API of 4efb16c0 has another REST API and an older store. No command can use it, so they replace
 * it or say how.
 */
import type { DaemonRecord } from '../../api/records.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';

const PROBE_MS = 10_000;

/**
 * Two releases call themselves 0.1.0, and only the later one lists disks. A control API that does not answer
 * counts as current.
 */
export async function hasFormat1({ url, token, version }: DaemonRecord): Promise<boolean> {
  if (version !== undefined) return false;
  const request = {
    headers: { authorization: `Bearer ${token}`, connection: 'close' },
    signal: AbortSignal.timeout(PROBE_MS),
  };
  try {
    const health = await (await fetch(`${url}/healthz`, request)).json();
    return Object(health).version === '0.1.0' && (await fetch(`${url}/v1/disks`, request)).status === 404;
  } catch {
    return false;
  }
}

export function format1Refusal(): CliError {
  return new CliError(
    'older-format',
    exitCodes.refused,
    'The control API is from an earlier Skep, with the format 1. Nothing was changed. ' +
      '`skep upgrade` upgrades it, and so do `skep up` and `skep down`. ' +
      'The upgrade stops all nodes, and keeps their disks. There is no way back, so read docs/how-to/upgrade-skep.md first.',
  );
}
