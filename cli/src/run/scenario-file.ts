import { Scenario, type ScenarioIssue, type ScenarioPlan, scenarioIssues } from '@skep/contract';
import { type Document, isMap, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { exitCodes } from '../exit-codes.ts';
import { CliError } from '../failure.ts';
import { runnersFor } from '../runners/registry.ts';

export const maxScenarioBytes = 1_000_000;
/** Prevents a small YAML file from expanding to a huge value. */
const maxAliases = 20;
const maxShown = 5;

const RunnableScenario = Scenario.superRefine(({ runners = [] }, context) => {
  const names = runnersFor('run').map(({ name }) => name);
  for (const [index, name] of runners.entries()) {
    if (names.includes(name)) continue;
    const message = `Unknown runner. Choose one of ${names.join(', ')}`;
    context.addIssue({ code: 'custom', path: ['runners', index], message });
  }
});

/** Parses and validates a YAML scenario. Throws `CliError` (`bad-scenario`) with the file, line and field. */
export function parseScenario(path: string, bytes: Uint8Array): ScenarioPlan {
  const lines = new LineCounter();
  let text: string;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw bad(`${path} is not valid UTF-8.`);
  }
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const [error] = document.errors;
  if (error !== undefined) throw bad(`${path}:${lines.linePos(error.pos[0]).line}: ${error.message}.`);
  let value: unknown;
  try {
    value = document.toJS({ maxAliasCount: maxAliases });
  } catch {
    throw bad(`${path} has more than ${maxAliases} YAML aliases. Replace some with their values.`);
  }
  const parsed = RunnableScenario.safeParse(value ?? {});
  if (parsed.success) return parsed.data;
  const issues = scenarioIssues(parsed.error);
  const shown = issues.slice(0, maxShown).map((issue) => describeIssue(path, document, lines, issue));
  if (issues.length > shown.length) shown.push(`And ${issues.length - shown.length} more.`);
  throw bad(shown.join(' '));
}

function describeIssue(path: string, document: Document, lines: LineCounter, issue: ScenarioIssue): string {
  const offset = offsetOf(document, issue.path);
  const place = offset === undefined ? path : `${path}:${lines.linePos(offset).line}`;
  return `${place}: ${issue.path.length === 0 ? '' : `${dotted(issue.path)}: `}${issue.message}`;
}

/** Returns the offset of a field in the source, or of its nearest parent if the field is missing. */
function offsetOf(document: Document, path: readonly (string | number)[]): number | undefined {
  let node: unknown = document.contents;
  let offset = document.contents?.range?.[0];
  for (const part of path) {
    if (isMap(node)) {
      const pair = node.items.find(({ key }) => isScalar(key) && String(key.value) === String(part));
      if (pair === undefined) break;
      if (isScalar(pair.key)) offset = pair.key.range?.[0] ?? offset;
      node = pair.value;
    } else if (isSeq(node)) {
      node = node.items[Number(part)];
      offset = (node as { range?: [number, number, number] } | undefined)?.range?.[0] ?? offset;
    } else break;
  }
  return offset;
}

/** Formats a field's path, for example `timeline[2].fault.nodes`. */
function dotted(path: readonly (string | number)[]): string {
  return path
    .map((part, index) => (typeof part === 'number' ? `[${part}]` : `${index > 0 ? '.' : ''}${part}`))
    .join('');
}

function bad(message: string): CliError {
  return new CliError('bad-scenario', exitCodes.usage, message);
}
