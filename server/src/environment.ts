/** Reads and validates environment variables. */
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { jsonOf } from '@skep/contract/unknown-values';
import { type Address, parseAddress } from '@skep/host';
import type * as z from 'zod';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Throws if the variable is unset or empty. */
export function required(env: Environment, name: string): string {
  const value = env[name];
  if (value === undefined || value === '') throw new Error(`the environment variable ${name} must be set`);
  return value;
}

/** Parses an address such as 127.0.0.1:7700. Returns `missing` if the variable is unset. */
export function addressIn(env: Environment, name: string, missing: Address): Address {
  const text = env[name];
  if (text === undefined) return missing;
  const address = parseAddress(text);
  if (address === undefined)
    throw new Error(`${name} is not a valid address: ${text}; use a host and port such as 127.0.0.1:7700`);
  return address;
}

/** Parses a required variable as JSON and validates it against the schema. */
export function jsonIn<T extends z.ZodType>(env: Environment, name: string, schema: T): z.output<T> {
  const json = jsonOf(required(env, name));
  if (json === undefined) throw new Error(`${name} is not valid JSON`);
  const parsed = schema.safeParse(json);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new Error(`${name} is invalid at ${issue?.path.join('.') || 'the top level'}: ${issue?.message}`);
}

/** Returns SKEP_STATE_DIRECTORY. Creates it if needed, with access for the current user only. */
export function stateDirectoryIn(env: Environment): string {
  const directory = resolve(required(env, 'SKEP_STATE_DIRECTORY'));
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return directory;
}
