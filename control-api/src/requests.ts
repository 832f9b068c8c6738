/** Reads requests within size limits and validates them against the endpoint's schemas. */
import type { Endpoint } from '@skep/contract';
import * as z from 'zod';
import { ProblemError } from './problems.ts';

/** The validated parts of a request. A part is undefined if the endpoint has no schema for it. */
export interface ParsedRequest {
  readonly params: unknown;
  readonly query: unknown;
  readonly body: unknown;
}

export interface BodyLimits {
  readonly maxBodyBytes: number;
  /** Charges the caller for work, measured in bytes. Throws if the caller has used up its allowance. */
  readonly charge?: ((bytes: number) => void) | undefined;
  /** Reserves memory for a part of the body. Throws if the caller already holds too much. */
  readonly hold: (bytes: number) => void;
  /** Runs the parsing of a large body when the caller may take more time. @default runs it at once */
  readonly pace?: ((parse: () => unknown) => Promise<unknown>) | undefined;
  /** Max fields per object, and max objects and arrays in the body. @default no limit */
  readonly max?: { readonly fields: number; readonly objects: number } | undefined;
}

/**
 * Extra charge to an agent's rate limit for an invalid body. Listing its errors takes much longer than
 * accepting a valid body, and a correct agent sends no invalid bodies.
 */
const invalidBodyCostBytes = 2_000_000;
/**
 * Validation errors are listed only for agent bodies up to this size. A megabyte can contain 500,000 errors.
 */
const maxExplainedBytes = 2_048;
/** Smaller bodies, such as lease renewals, never wait for `pace`. */
const maxUnpacedBytes = 16 * 1024;
const openBrace = 0x7b;
const openBracket = 0x5b;

/** Rejects with ProblemError `too-large`, or `bad-request` with the validation errors. */
export async function parseRequest(
  endpoint: Endpoint,
  request: Request,
  params: Readonly<Record<string, string>>,
  limits: BodyLimits,
): Promise<ParsedRequest> {
  const query = Object.fromEntries(new URL(request.url).searchParams);
  return {
    params: endpoint.params && checked('path', endpoint.params, params),
    query: endpoint.query && checked('query', endpoint.query, query),
    body: endpoint.body && (await parseInTurn(endpoint.body, await readBody(request, limits), limits)),
  };
}

function parseInTurn(schema: z.ZodType, bytes: Uint8Array, limits: BodyLimits): unknown {
  const parse = () => parseBody(schema, bytes, limits);
  return limits.pace !== undefined && bytes.length > maxUnpacedBytes ? limits.pace(parse) : parse();
}

function parseBody(schema: z.ZodType, bytes: Uint8Array, limits: BodyLimits): unknown {
  // Charging zero bytes only checks the allowance. Other requests may have used it up while this body
  // arrived.
  limits.charge?.(0);
  const invalid = () =>
    new ProblemError({ code: 'bad-request', detail: 'The body is invalid. See /docs for its schema.' });
  try {
    const value = parseJson(bytes, limits);
    const isTooLongToExplain = limits.max !== undefined && bytes.length > maxExplainedBytes;
    // Unlike `safeParse`, `validate` stops at the first error.
    if (isTooLongToExplain && !z.validate(schema, value)) throw invalid();
    return checked('body', schema, value);
  } catch (error) {
    limits.charge?.(invalidBodyCostBytes);
    // Zod throws for some values, such as an object whose `length` is deeply nested or cannot become a number.
    throw error instanceof TypeError || error instanceof RangeError ? invalid() : error;
  }
}

function checked(part: string, schema: z.ZodType, value: unknown): unknown {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issues = parsed.error.issues.slice(0, 20).map(({ path, message }) => ({
    path: [part, ...path.map(String)].join('.'),
    message,
  }));
  const [first] = issues;
  throw new ProblemError({
    code: 'bad-request',
    detail: `${first?.path ?? part}: ${first?.message ?? 'invalid'}; see /docs for the schema`,
    issues,
  });
}

function parseJson(bytes: Uint8Array, { max }: BodyLimits): unknown {
  if (max !== undefined && countObjects(bytes) > max.objects)
    throw new ProblemError({
      code: 'bad-request',
      detail: `the body has more than ${max.objects} objects and lists`,
    });
  const text = new TextDecoder('utf-8').decode(bytes);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new ProblemError({ code: 'bad-request', detail: 'the body is not valid JSON' });
  }
  if (max !== undefined && hasLargerObject(value, max.fields))
    throw new ProblemError({ code: 'bad-request', detail: `an object has more than ${max.fields} fields` });
  return value;
}

/**
 * Counts opening braces and brackets, including those in strings. This runs before parsing, which can take
 * most of a second for a megabyte of small objects.
 */
function countObjects(json: Uint8Array): number {
  let count = 0;
  for (const byte of json) if (byte === openBrace || byte === openBracket) count += 1;
  return count;
}

/**
 * Whether any object in `value` has more than `maxFields` fields. Checking this in a `JSON.parse` reviver
 * would be many times slower.
 */
function hasLargerObject(value: unknown, maxFields: number): boolean {
  const left = [value];
  while (left.length > 0) {
    const each = left.pop();
    if (typeof each !== 'object' || each === null) continue;
    const values = Object.values(each);
    if (!Array.isArray(each) && values.length > maxFields) return true;
    for (const inner of values) if (typeof inner === 'object') left.push(inner);
  }
  return false;
}

/** Counts bytes while reading. Content-Length is untrusted and serves only to reject a request early. */
async function readBody(
  request: Request,
  { maxBodyBytes: maxBytes, charge, hold }: BodyLimits,
): Promise<Uint8Array> {
  const tooLarge = () =>
    new ProblemError({
      code: 'too-large',
      detail: `the body is longer than the ${maxBytes} bytes allowed here`,
    });
  if (Number(request.headers.get('content-length') ?? 0) > maxBytes) throw tooLarge();
  const chunks: Uint8Array[] = [];
  let length = 0;
  const reader = request.body?.getReader();
  while (reader !== undefined) {
    const { done, value } = await reader.read().catch((error) => {
      throw new ProblemError(
        { code: 'bad-request', detail: 'The body is incomplete. Send the request again.' },
        { cause: error },
      );
    });
    if (done) break;
    length += value.length;
    charge?.(value.length);
    if (length > maxBytes) {
      await reader.cancel();
      throw tooLarge();
    }
    hold(value.length);
    chunks.push(value);
  }
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}
