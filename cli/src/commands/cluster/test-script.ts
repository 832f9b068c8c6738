/** Input and output of `skep nodes test --script`. */
import { basename, resolve } from 'node:path';
import { Script, type SelfTestResult, scriptLimits } from '@skep/contract';
import type { Files } from '@skep/host';
import { usageError } from '../../basics/failure.ts';
import { formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';

export const SCRIPT_HELP = `
A script passes if it exits with 0 within its time limit. The test is inconclusive if a node does not report
or lacks the interpreter (python3 or Node). Scripts can read SKEP_CLUSTER, SKEP_SLOT, SKEP_ROLE,
SKEP_GENERATION, SKEP_DATA, SKEP_ADDRESS, SKEP_PORT and SKEP_HEALTH_URL. On the node of a program, a script
runs in the program's image, with its user and its variables.
`;

/** Rejects with `HostError` if the file is unreadable, or with `CliError` if it is not a valid script. */
export async function readScript(files: Files, path: string, limitMs: number): Promise<Script> {
  const source = new TextDecoder().decode(await files.read(resolve(path), scriptLimits.sourceBytes));
  const { data, error } = Script.safeParse({ file: basename(path), source, limitMs });
  if (error !== undefined) throw usageError(`${path}: ${error.issues[0]?.message}`);
  return data;
}

/** Formats a row per node, followed by the nodes' output. */
export function scriptLines(results: readonly SelfTestResult[]): string[] {
  const rows = results.map(({ slot, generation, outcome, checks: [check] }) => [
    slot,
    String(generation),
    outcome === 'failed' ? 'FAILED' : outcome,
    check ? formatDuration(check.tookMs) : '-',
    check ? printable(check.detail) : `No report in time. Check \`skep logs ${slot}\`.`,
  ]);
  const output = results.flatMap(({ slot, checks: [check] }) =>
    (check?.output?.match(/.+/g) ?? []).map((line) => `${slot} | ${printable(line)}`),
  );
  return [...formatTable(['NODE', 'GEN', 'RESULT', 'TIME', 'DETAIL'], rows), ...output];
}
