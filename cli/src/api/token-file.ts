/** Reads the file that `--token-file` names. */
import { readFileSync } from 'node:fs';
import { notFoundError, usageError } from '../basics/failure.ts';

/** Throws `CliError` if the file is missing or holds no token. */
export function readToken(path: string): string {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch {
    // The message must not repeat a token that the user has given in place of its file.
    if (/[0-9a-f]{64}$/.test(path))
      throw usageError('--token-file needs the name of a file, and not the token itself.');
    throw notFoundError(`The token file ${path} cannot be read.`);
  }
  const token = text.trim();
  if (!/^[\x21-\x7e]{1,1000}$/.test(token)) {
    throw usageError(`The file ${path} must contain a token and nothing else.`);
  }
  return token;
}
