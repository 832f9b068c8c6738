/** Errors and warnings from parsing or creating torrents and magnet links. */

/** The reason of a `MetainfoError`. Programs should branch on it, and show the error's message to the user. */
export type MetainfoErrorCode =
  | 'empty'
  | 'truncated'
  | 'not-a-torrent'
  | 'invalid'
  | 'too-large'
  | 'not-a-magnet'
  | 'not-found'
  | 'unsafe-name'
  | 'changed';

/** Show `message` to users, and check `code` in programs. */
export class MetainfoError extends Error {
  readonly code: MetainfoErrorCode;
  constructor(code: MetainfoErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'MetainfoError';
    this.code = code;
  }
}

export function invalidInfo(what: string, cause?: Error): MetainfoError {
  return new MetainfoError('invalid', `The torrent's info dictionary is not valid: ${what}.`, { cause });
}

const MAX_LISTED = 10;
const MAX_LISTED_LENGTH = 200;

/** Formats names for a warning. Truncates the list, because a torrent may have very many files. */
export function listed(names: readonly string[]): string {
  const shown = names.slice(0, MAX_LISTED).map((name) => name.slice(0, MAX_LISTED_LENGTH));
  const more = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : '';
  return shown.join(', ') + more;
}
