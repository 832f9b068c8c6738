/** Shortens the logs of a bundle that are too long, and merges them with the run's events. */

import { closeSync, openSync, readSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  bundleLog,
  formatMetric,
  MERGED_LOG,
  type RunEvent,
  type RunRecord,
  reporterOf,
} from '@skep/contract';
import { bundleLinesOf, factsOf, formatLogLine, withoutColours } from '@skep/contract/cluster/log-lines';
import { failuresOf } from '@skep/contract/events/node-rows';
import { firstLineOf } from '@skep/contract/words';
import { readData } from './bundle-reader.ts';
import { LineFile } from './files.ts';

const MAX_NODE_BYTES = 24 * 2 ** 20;
/** The nodes share this. */
const MAX_MERGED_BYTES = 48 * 2 ** 20;

/** Call this when the logs and the events of the bundle are complete. Throws if the disk fails. */
export function finishLogs(bundle: string, record: RunRecord): void {
  const { logs = [], expectations, problem, verdict, durationMs = 0 } = record;
  if (logs.length === 0) return;
  const nodeLines = logs.flatMap((slot) => {
    const path = join(bundle, bundleLog(slot));
    const merged = beginningAndEnd(path, Math.min(MAX_NODE_BYTES, MAX_MERGED_BYTES / logs.length));
    if (statSync(path).size > MAX_NODE_BYTES) writeFileSync(path, beginningAndEnd(path, MAX_NODE_BYTES));
    return bundleLinesOf(withoutColours(merged)).map((line) => ({ ...line, name: slot }));
  });
  // The log of a node already has the events that it reported.
  const eventLines = [...readData(bundle).events()].filter(isFromSkep).map(({ atMs, slot, kind, data }) => ({
    atMs,
    name: 'skep',
    text: [kind, slot ?? [], factsOf(data)].flat().join(' '),
  }));
  const lines = [...eventLines, ...nodeLines];
  const endMs = lines.reduce((latest, { atMs }) => Math.max(latest, atMs), durationMs);
  for (const { expectation, outcome, detail, atMs } of failuresOf(expectations, endMs))
    lines.push({
      atMs,
      name: outcome === 'failed' ? 'FAILED' : 'EXCUSED',
      text: `${expectation}: ${firstLineOf(detail)}`,
    });
  lines.push({
    atMs: endMs,
    name: 'skep',
    text: `The run is ${verdict}. ${firstLineOf(problem ?? '')}`.trim(),
  });
  const width = Math.max(6, ...logs.map((slot) => slot.length));
  const file = new LineFile(join(bundle, MERGED_LOG));
  for (const { atMs, name, text } of lines.sort((one, other) => one.atMs - other.atMs))
    file.add(formatLogLine({ atMs, text: `${name.padEnd(width)} | ${text}` }).slice(0, -1));
  file.close();
}

const isFromSkep = (event: RunEvent) =>
  event.source === 'run' || (event.kind !== 'fault-injected' && reporterOf(event as never) === 'control-api');

/** The text of a log. If it has more than `maxBytes`, a line takes the place of its middle. */
function beginningAndEnd(path: string, maxBytes: number): string {
  const { size } = statSync(path);
  const file = openSync(path, 'r');
  const read = (from: number, length: number) => {
    const bytes = Buffer.alloc(length);
    return bytes.toString('utf8', 0, readSync(file, bytes, 0, length, from));
  };
  try {
    if (size <= maxBytes) return read(0, size);
    const half = Math.floor(maxBytes / 2);
    const [beginning, end] = [read(0, half), read(size - half, half)];
    const head = beginning.slice(0, beginning.lastIndexOf('\n') + 1);
    const text = `skep: ${formatMetric(size - maxBytes, 'bytes')} are missing here, because the log is too long`;
    const atMs = bundleLinesOf(head.slice(-20_000)).at(-1)?.atMs ?? 0;
    return head + formatLogLine({ atMs, text }) + end.slice(end.indexOf('\n') + 1);
  } finally {
    closeSync(file);
  }
}
