/**
 * Stands in for the agent's sandbox of strategies, which needs Node. A browser cannot remove types, so the file is
 * plain JavaScript. A worker cannot interrupt a call either, so the page ends a worker that is stuck.
 */
import type { StrategyConfig } from '@skep/contract';
import { withoutExports } from '@skep/contract/cluster/strategy-exports';
import type { Report } from './protocol.ts';

/** The files of the page's setup. A link's changes can create a cluster with other files, which must never run. */
export const allowedSources = new Set<string>();

/** These would make a run differ from the next one. Hiding them is no defence against hostile code. */
const hidden = ['Date', 'performance', 'setTimeout', 'setInterval', 'fetch'];
/** `new Function` puts two lines before the code. */
const HEADER_LINES = 2;

type Script = (math: Math, console: object) => unknown;

export function compile({ file, source }: StrategyConfig): Script {
  if (!allowedSources.has(source)) throw new Error('The playground runs only the code in its editor.');
  const body = `'use strict'; var skepDefault; ${withoutExports(source)}\n;return skepDefault\n//# sourceURL=${file}`;
  try {
    return new Function('Math', 'console', ...hidden, body) as Script;
  } catch (error) {
    // The stack of a syntax error lacks the line, but its report has it. An unclosed bracket is found past the end.
    const addLine = (report: ErrorEvent) => {
      report.preventDefault();
      report.error.stack = `${file}:${Math.min(report.lineno, HEADER_LINES + source.split('\n').length)}`;
    };
    addEventListener('error', addLine, { once: true });
    reportError(error);
    throw error;
  }
}

export const evaluate = (script: Script, { random, log }: { random(): number; log(): void }) =>
  script(Object.create(Math, { random: { value: random } }), { log });

/** A strategy can call the defaults, which can call the strategy again. */
let isInCall = false;

/** Tells the page when a call begins and ends, so that the page times nothing but the strategy. */
export function withTimeLimit<T>(call: () => T): T {
  if (isInCall) return call();
  isInCall = true;
  postMessage('strategy-called' satisfies Report);
  try {
    return call();
  } finally {
    isInCall = false;
    postMessage('strategy-returned' satisfies Report);
  }
}

export const isTimeout = () => false;

export function describeError(file: string, error: unknown): string {
  const { stack, message = String(error) } = Object(error);
  const line = Number.parseInt(String(stack).split(`${file}:`)[1] ?? '', 10) - HEADER_LINES;
  const advice = '. Check the brackets and commas. The page runs JavaScript, so leave out types and imports.';
  return `${file}${line > 0 ? `, line ${line}` : ''}: ${message}${error instanceof SyntaxError ? advice : ''}`;
}

/** Only the command line checks a file before it runs. */
export const syntaxErrorIn = undefined;
