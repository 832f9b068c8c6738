/** Encoders and decoders for the wire formats. They do no I/O. */
export * from './bencode.ts';
export * from './extension-messages.ts';
export type { HashMessage, HashRange } from './hash-messages.ts';
export * from './peer-messages.ts';
