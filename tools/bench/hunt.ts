/**
 * Hunts in the examples that have a known failure, with the default options. The first seed gets a whole hunt. The other
 * seeds run only until their first alarm. Each example's README says what it needs. Run this on an idle computer.
 * An argument may also be the absolute path of any scenario with `hunt`.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { root } from '../current-build.ts';

interface Finding {
  readonly summary: string;
  readonly reruns?: { readonly failed: number; readonly of: number };
}

const known = [
  'nats-lost-stream',
  'etcd-watch',
  'memberlist-rejoin',
  'redis-sentinel/hunt.yaml',
  'pysyncobj/hunt.yaml',
];
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string', default: '3' },
    minutes: { type: 'string', default: '15' },
    skep: { type: 'string', default: join(root, 'cli/bin/skep.js') },
  },
});

/** The times are in seconds. `alarm` is Infinity if the hunt has found nothing. */
async function hunt(example: string, seed: number, isWhole: boolean) {
  const file = resolve(root, 'examples', example.endsWith('.yaml') ? example : `${example}/scenario.yaml`);
  const foundFiles = () => globSync(file.replace(/\.yaml$/, '.found-*.yaml'));
  const earlier = foundFiles();
  const out = mkdtempSync(join(tmpdir(), 'skep-bench-hunt-'));
  const args = [
    'hunt',
    file,
    '--runner=process',
    '--seed',
    String(seed),
    '--for',
    `${values.minutes}m`,
    '--out',
    out,
    '--json',
  ];
  const child = spawn(process.execPath, [values.skep, ...args]);
  const startedAtMs = performance.now();
  const seconds = () => Math.round((performance.now() - startedAtMs) / 1_000);
  let alarm = Infinity;
  createInterface(child.stderr).on('line', (line) => {
    console.error(`${String(seconds()).padStart(5)} s  ${line}`);
    if (!line.startsWith('Found a failure')) return;
    alarm = Math.min(alarm, seconds());
    if (!isWhole) child.kill('SIGINT');
  });
  const [output] = await Promise.all([text(child.stdout), once(child, 'close')]);
  for (const path of [out, ...foundFiles().filter((each) => !earlier.includes(each))])
    rmSync(path, { recursive: true });
  const findings: Finding[] = isWhole ? (JSON.parse(output).findings ?? []) : [];
  const [finding] = findings.toSorted(
    (one, other) => (other.reruns?.failed ?? 0) - (one.reruns?.failed ?? 0),
  );
  if (finding) console.error(finding.summary);
  return {
    alarm,
    total: seconds(),
    reruns: finding?.reruns && `${finding.reruns.failed} of ${finding.reruns.of}`,
  };
}

const rows: Record<string, object> = {};
for (const example of positionals.length > 0 ? positionals : known) {
  const results = [];
  for (let seed = 1; seed <= Number(values.seeds); seed++) {
    console.error(`\n${example}, seed ${seed}`);
    results.push(await hunt(example, seed, seed === 1));
  }
  const alarms = results.map(({ alarm }) => alarm);
  rows[example] = {
    'first alarm (s)': alarms.join(', '),
    median: alarms.toSorted((one, other) => one - other)[Math.floor(alarms.length / 2)],
    'whole hunt (s)': results[0]!.total,
    'after its alarm (s)': results[0]!.total - results[0]!.alarm,
    'reruns that fail': results[0]!.reruns ?? 'no finding',
  };
}
console.table(rows);
