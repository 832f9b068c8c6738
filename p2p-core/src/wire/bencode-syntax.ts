/** The bytes and the error that the bencode decoder and encoder share. */

export const COLON = 0x3a;
export const MINUS = 0x2d;
export const ZERO = 0x30;
export const NINE = 0x39;
export const DICTIONARY = 0x64;
export const END = 0x65;
export const INTEGER = 0x69;
export const LIST = 0x6c;

export type BencodeErrorCode =
  | 'truncated'
  | 'syntax'
  | 'duplicate-key'
  | 'integer-range'
  | 'trailing-bytes'
  | 'too-deep'
  | 'too-many-tokens'
  | 'too-large'
  | 'not-encodable';

/** The input is invalid or exceeds a limit. `offset` is the byte at which the error was detected. */
export class BencodeError extends Error {
  readonly code: BencodeErrorCode;
  readonly offset: number;
  constructor(code: BencodeErrorCode, what: string, offset: number) {
    super(`${what} (at byte ${offset})`);
    this.name = 'BencodeError';
    this.code = code;
    this.offset = offset;
  }
}
