/** `--capture`: the pcap files that the network helper writes into a run's bundle. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { BUNDLE_CAPTURES, MAX_CAPTURE_BYTES, type RunRecord, type ScenarioPlan } from '@skep/contract';

/** By the reasons in linux/src/network/skep-network-helper/capture.py. */
const gapWords: Record<string, string> = {
  full: `lacks its later packets, because the file reached ${MAX_CAPTURE_BYTES / 2 ** 20} MiB. Use a shorter run`,
  'too-fast': 'lacks some packets, because they came too fast. Limit the links, or raise net.core.rmem_max',
  unwritable: 'lacks its later packets, because the file could not be written. Free some space',
};

/** Returns a plan whose cluster captures these nodes and groups into the bundle. */
export function withCapture(plan: ScenarioPlan, nodes: readonly string[], bundle: string): ScenarioPlan {
  const folder = join(bundle, BUNDLE_CAPTURES);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return { ...plan, capture: { nodes: [...nodes], folder } };
}

/** Adds the captures of a bundle to its record, with a warning for each gap. Call it when the nodes have ended. */
export function withCaptureResults(record: RunRecord, bundle: string): RunRecord {
  const folder = join(bundle, BUNDLE_CAPTURES);
  const captures = readdirSync(folder).flatMap((name) => /^(.+)\.pcap$/.exec(name)?.[1] ?? []);
  const warnings = captures.flatMap((slot) => {
    const path = join(folder, `${slot}.pcap.gaps`);
    const reasons = existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];
    rmSync(path, { force: true });
    return reasons.map((reason) => `The capture of ${slot} ${gapWords[reason]}.`);
  });
  const all = [...(record.warnings ?? []), ...warnings];
  return { ...record, captures, ...(all.length > 0 && { warnings: all }) };
}
