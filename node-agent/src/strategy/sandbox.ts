/**
 * Runs a strategy file in a JavaScript context of its own. Simulated peers share a process, and would otherwise
 * share the file's variables. The context has no clock, timers or I/O, so the file acts the same on every runner.
 * It is no defence against hostile code.
 */
import { stripTypeScriptTypes } from 'node:module';
import { constants, createContext, Script } from 'node:vm';
import type { StrategyConfig } from '@skep/contract';
import { withoutExports } from '@skep/contract/cluster/strategy-exports';

type StrategyText = Pick<StrategyConfig, 'file' | 'source'>;

/** Compiles the file into a script that sets `skepDefault`. Every line keeps its number. Throws `SyntaxError`. */
export function compile({ file, source }: StrategyText): Script {
  const code = stripTypes({ file, source }).replace(/^[ \t]*import\s*\{[\s,]*\}\s*from.*/gm, (typesOnly) =>
    typesOnly.replace(/./g, ''),
  );
  return new Script(`'use strict'; var skepDefault; ${withoutExports(code)}`, { filename: file });
}

function stripTypes({ file, source }: StrategyText): string {
  // Node warns that this function is experimental, which a user can do nothing about.
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return stripTypeScriptTypes(source, { sourceUrl: file });
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Runs a compiled file, and returns its default export. */
export function evaluate(
  script: Script,
  world: { random(): number; log(...values: unknown[]): void },
): unknown {
  const context = createContext(constants.DONT_CONTEXTIFY);
  context.Math.random = world.random;
  context.console = { log: world.log };
  delete context.Date;
  script.runInContext(context, { displayErrors: false });
  return context.skepDefault;
}

const timer = { context: createContext(constants.DONT_CONTEXTIFY), script: new Script('call()') };

/** Calls `call`, and interrupts it after `limitMs` of real time. `isTimeout` recognises that error. */
export function withTimeLimit<T>(call: () => T, limitMs: number): T {
  timer.context.call = call;
  return timer.script.runInContext(timer.context, { timeout: limitMs, displayErrors: false });
}

export function isTimeout(error: unknown): boolean {
  return Object(error).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
}

/** Formats an error as `FILE:LINE: MESSAGE`. The line is the innermost one of the file in the stack. */
export function describeError(file: string, error: unknown): string {
  const { stack, message } = Object(error);
  const line = String(stack)
    .split(`${file}:`)
    .slice(1)
    .map((rest) => /^\d+/.exec(rest))
    .find(Boolean);
  const advice = /import statement/.test(message)
    ? '. A strategy can import only types, with `import type`'
    : '';
  return `${file}${line ? `:${line[0]}` : ''}: ${message ?? String(error)}${advice}`;
}

/** The first syntax error of a strategy file, as `FILE:LINE: MESSAGE`. Does not run the file. */
export function syntaxErrorIn(text: StrategyText): string | undefined {
  try {
    compile(text);
    return undefined;
  } catch (error) {
    return describeError(text.file, error);
  }
}
