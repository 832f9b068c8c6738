/** The agent's log, with one JSON object per line. The numbers of the lines show a reader what is missing. */
import type { Clock } from '@skep/host';

export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Log {
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
}

/** `write` receives complete lines. Nothing is redacted, so callers must not log secrets. */
export function createLog(clock: Clock, write: (line: string) => void): Log {
  let number = 0;
  // Some events have a field `message`, which must not replace their kind.
  const line = (level: string, message: string, { message: text, ...fields }: LogFields = {}) =>
    write(
      `${JSON.stringify({ time: new Date(clock.wallTime()).toISOString(), level, message, text, ...fields, number: ++number })}\n`,
    );
  return {
    info: (message, fields) => line('info', message, fields),
    warn: (message, fields) => line('warn', message, fields),
  };
}

/** An error as a text for the log, with its stack if it has one. */
export const stackOf = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);
