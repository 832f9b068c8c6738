/** Parsers of option values for commander. Each throws `InvalidArgumentError` for invalid input. */
import { isAbsolute, resolve } from 'node:path';
import { parseLimit, parseTypedSize, times } from '@skep/contract/scenario/units';
import { type Address, parseAddress } from '@skep/host';
import { InvalidArgumentError, Option } from 'commander';
import { realPath, workingFolder } from './exact-names.ts';

/** Parses `512`, `64K`, `1.5M`, or a size as in scenarios (`64 MiB`), into bytes. Suffixes are powers of 1024. */
export function parseSize(text: string): number {
  const bytes = parseTypedSize(text);
  if (Number.isNaN(bytes)) throw new InvalidArgumentError('Use a size such as 512, 64K, 1.5M or 2G.');
  if (!Number.isSafeInteger(bytes)) throw new InvalidArgumentError('The size is too large.');
  return bytes;
}

/** Parses a rate in bytes per second, written like a size or as in scenarios (`10 Mbit/s`). 0 means unlimited. */
export function parseRate(text: string): number {
  try {
    return parseLimit(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

/** Returns a parser for decimal integers from `min` to `max`. */
export function parseInteger(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max)) {
      throw new InvalidArgumentError(`Use a whole number from ${min} to ${max}.`);
    }
    return value;
  };
}

export const parsePort = parseInteger(0, 65_535);

/** Parses a time as in scenarios, such as `500ms` or `15m`, into milliseconds. Every option for a time uses this. */
export function parseTime(text: string): number {
  if (!times.pattern.test(text)) throw new InvalidArgumentError(times.hint);
  return times.parse(text);
}

export function parseTimeBetween(text: string, min: string, max: string): number {
  const ms = parseTime(text);
  if (ms < parseTime(min) || ms > parseTime(max))
    throw new InvalidArgumentError(`Use a time from ${min} to ${max}.`);
  return ms;
}

/**
 * Creates an option for a timeout or an interval. Its value is in milliseconds. As in other commands, such as `sleep`, a
 * number without a unit means seconds.
 */
export function timeOption(
  name: string,
  description: string,
  { byDefault, min = '1ms', max = '1d' }: { byDefault?: string; min?: string; max?: string } = {},
): Option {
  const parse = (text: string) => parseTimeBetween(/\d$/.test(text) ? `${text}s` : text, min, max);
  const option = new Option(`${name} <time>`, description).argParser(parse);
  return byDefault === undefined ? option : option.default(parseTime(byDefault), byDefault);
}

/** Parses the time to live of a deployment into hours. It needs a unit, because a wrong guess would terminate instances. */
export function parseTimeToLive(text: string): number {
  return parseTimeBetween(text, '10m', '30d') / parseTime('1h');
}

/** `HOST:PORT`; the host may be a name, which is resolved later. */
export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** `127.0.0.1:6881`, `[::1]:6881`, `router.example:6881`. */
export function parseHostAndPort(text: string): HostAndPort {
  const literal: Address | undefined = parseAddress(text);
  if (literal !== undefined && literal.port > 0) return literal;
  const match = /^([a-z0-9_](?:[a-z0-9_.-]{0,251}[a-z0-9])?):(\d{1,5})$/i.exec(text);
  const port = Number(match?.[2]);
  const host = match?.[1] ?? '';
  if (match === null || !(port >= 1 && port <= 65_535) || /^[\d.]+$/.test(host)) {
    throw new InvalidArgumentError('Use HOST:PORT, for example 127.0.0.1:6881 or [::1]:6881.');
  }
  return { host, port };
}

/** Wraps a parser for a repeatable option. */
export function collected<T>(parse: (text: string) => T): (text: string, previous?: readonly T[]) => T[] {
  return (text, previous = []) => [...previous, parse(text)];
}

/** Parses an HTTP(S) URL and removes trailing slashes. */
export function parseHttpUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || (url.protocol !== 'http:' && url.protocol !== 'https:')) {
    throw new InvalidArgumentError('Use an http:// or https:// URL.');
  }
  return text.replace(/\/+$/, '');
}

/**
 * Parses a tracker URL and keeps a trailing slash, which can matter. Unsupported schemes are accepted,
 * because other clients may read the URL from the .torrent file or magnet link.
 */
export function parseTracker(given: string): string {
  const text = given.trim();
  if (!/^[a-z]+:\/\/[^/]/i.test(text) || !URL.canParse(text))
    throw new InvalidArgumentError('Use a URL such as http://HOST/announce or udp://HOST:PORT.');
  return text;
}

/** Resolves a path against the working directory. */
export function absolutePath(text: string): string {
  if (text === '' || text.includes('\0')) throw new InvalidArgumentError('This is not a valid path.');
  const names = text.split('/');
  const upTo = names.lastIndexOf('..') + 1;
  if (upTo === 0) return isAbsolute(text) ? resolve(text) : resolve(workingFolder(), text);
  // Let the operating system resolve `..`. After a symbolic link, `resolve` would return the wrong folder.
  const folder = names.slice(0, upTo).join('/');
  try {
    return resolve(realPath(folder), ...names.slice(upTo));
  } catch {
    throw new InvalidArgumentError(`Cannot open the folder ${folder}. Check the path.`);
  }
}

export function parsePieceLength(text: string): number {
  const length = parseSize(text);
  if (length < 16_384 || length > 16_777_216 || (length & (length - 1)) !== 0) {
    throw new InvalidArgumentError('Use a power of two from 16K to 16M.');
  }
  return length;
}
