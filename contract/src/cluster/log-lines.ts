/** Turns an agent's log into plain lines, and reads and writes the logs of a bundle. The dashboard uses it too. */
import { jsonOf } from '../unknown-values.ts';

export interface LogLine {
  readonly atMs: number;
  /** A line of the program, or a line of Skep's that begins with `skep: `. */
  readonly text: string;
}

/** Removes the control sequences of ECMA-48, with which programs set colours and move the cursor. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: Each sequence begins with ESC.
export const withoutColours = (text: string): string => text.replace(/\x1b\[[0-?]*[ -/]*[@-~]/g, '');

/** Writes `a=1 b=text` on one line. */
export function factsOf(data: object): string[] {
  return Object.entries(data).map(([name, value]) => `${name}=${String(value).replaceAll('\n', ' | ')}`);
}

/**
 * Parses the output of an agent. `atMs` is the Unix time at which the agent read or wrote a line, and `number` counts
 * its lines from 1. A line in another format, such as a crash of Node, gets the time of the line before, or `nowMs`.
 */
export function agentLinesOf(log: string, nowMs: number): (LogLine & { readonly number?: number })[] {
  let atMs = nowMs;
  return (log.match(/[^\r\n]+/g) ?? []).map((text) => {
    const { time, level: _, number, message, line, ...facts } = Object(jsonOf(text));
    if (typeof message !== 'string' || Number.isNaN(Date.parse(time))) return { atMs, text };
    atMs = Date.parse(time);
    return { atMs, number, text: line ?? ['skep:', message, ...factsOf(facts)].join(' ') };
  });
}

/** A line of a bundle's log begins with the seconds since the cluster became ready. */
export const formatLogLine = ({ atMs, text }: LogLine): string =>
  `${(atMs / 1_000).toFixed(3).padStart(8)} ${text}\n`;

/** Changes the text of each line of a bundle's log. The times stay. */
export const mapLogTexts = (log: string, change: (text: string) => string): string =>
  log.replace(/^( *-?\d+\.\d{3} )?(.*)/gm, (_, time = '', text) => time + change(text));

export function bundleLinesOf(log: string): LogLine[] {
  return [...log.matchAll(/^ *(-?\d+\.\d{3}) ([^\n]*)/gm)].map(([, seconds, text]) => ({
    atMs: Math.round(1_000 * Number(seconds)),
    text: text!,
  }));
}
