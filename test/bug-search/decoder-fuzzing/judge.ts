/** Decides whether an input is a finding. */
import { getHeapStatistics } from 'node:v8';

export interface Decoder {
  /** Valid inputs, as latin1 strings. */
  readonly samples: readonly string[];
  /** The documented error. Any other exception is a finding. */
  readonly error?: abstract new (
    ...args: never[]
  ) => Error;
  /** Decodes `bytes` and asserts that the result is sound. Returns a falsy value if the decoder ignores them. */
  readonly check: (bytes: Uint8Array) => unknown;
}

/** For an input of at most 64 KiB. */
const MAX_CPU_MS = 250;
const MAX_BUFFER_BYTES = 64 << 20;

/** Describes a wrong exception or a failed assertion. Returns undefined if there is none. */
export async function faultOf(
  { check, error: documented }: Decoder,
  input: string,
): Promise<string | undefined> {
  try {
    await check(new Uint8Array(Buffer.from(input, 'latin1')));
    return undefined;
  } catch (error) {
    return documented && error instanceof documented ? undefined : String((error as Error).stack);
  }
}

/** Like `faultOf`, but also reports excessive cost. Three runs in a row must be slow, to rule out the collector. */
export async function findingOf(decoder: Decoder, input: string, tries = 3): Promise<string | undefined> {
  const [cpu, memory] = [process.threadCpuUsage(), getHeapStatistics().external_memory];
  const fault = await faultOf(decoder, input);
  if (fault !== undefined) return fault;
  const bytes = getHeapStatistics().external_memory - memory;
  if (bytes > MAX_BUFFER_BYTES) return `The input allocated ${bytes} bytes.`;
  const ms = Math.round(process.threadCpuUsage(cpu).user / 1000);
  if (ms <= MAX_CPU_MS) return undefined;
  return tries > 1 ? findingOf(decoder, input, tries - 1) : `The input took ${ms} ms of CPU time.`;
}
