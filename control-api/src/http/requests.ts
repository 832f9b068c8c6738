/** Reads requests within size limits and validates them against the endpoint's schemas. */
import type { Endpoint } from '@skep/contract';
import { jsonOf } from '@skep/contract/unknown-values';
import { readAtMost } from '@skep/host/bytes';
import * as z from 'zod';
import { ProblemError } from '../decisions/state/problem-error.ts';

/** The validated parts of a request. A part is undefined if the endpoint has no schema for it. */
export interface ParsedRequest {
  readonly params: unknown;
  readonly query: unknown;
  readonly body: unknown;
}

export interface BodyLimits {
  readonly maxBodyBytes: number;
  /** Charges an agent for the bytes of its body. Throws if the agent has used up its allowance. */
  readonly charge?: ((bytes: number) => void) | undefined;
  /** Lists the validation errors only of small bodies, because a megabyte can contain 500,000 errors. */
  readonly isUntrusted: boolean;
}

const MAX_EXPLAINED_BYTES = 2_048;

/** Rejects with ProblemError `too-large`, or `bad-request` with the validation errors. */
export async function parseRequest(
  endpoint: Endpoint,
  request: Request,
  params: Readonly<Record<string, string>>,
  limits: BodyLimits,
): Promise<ParsedRequest> {
  const query = Object.fromEntries(new URL(request.url).searchParams);
  const { body, bodyWithUnits } = endpoint;
  return {
    params: endpoint.params && checked('path', endpoint.params, params),
    query: endpoint.query && checked('query', endpoint.query, query),
    body:
      typeof body === 'object'
        ? parseBody(body, bodyWithUnits, await readBody(request, limits), limits)
        : undefined,
  };
}

/** Like `parseRequest`, for a body that has already arrived. Throws the same errors. */
export function parseText(
  endpoint: Endpoint & { readonly body: z.ZodType },
  text: string,
  params: Readonly<Record<string, string>>,
  limits: BodyLimits,
): ParsedRequest {
  const bytes = new TextEncoder().encode(text);
  limits.charge?.(bytes.length);
  if (bytes.length > limits.maxBodyBytes) throw tooLarge(limits);
  return {
    params: endpoint.params && checked('path', endpoint.params, params),
    query: undefined,
    body: parseBody(endpoint.body, undefined, bytes, limits),
  };
}

function parseBody(
  schema: z.ZodType,
  withUnits: z.ZodType | undefined,
  bytes: Uint8Array,
  { isUntrusted }: BodyLimits,
): unknown {
  const invalid = () =>
    new ProblemError({ code: 'bad-request', detail: 'The body is invalid. See /docs for its schema.' });
  const value = jsonOf(new TextDecoder().decode(bytes));
  if (value === undefined)
    throw new ProblemError({ code: 'bad-request', detail: 'the body is not valid JSON' });
  try {
    const isTooLongToExplain = isUntrusted && bytes.length > MAX_EXPLAINED_BYTES;
    // Unlike `safeParse`, `validate` stops at the first error.
    if (isTooLongToExplain && !z.validate(schema, value)) throw invalid();
    return checked('body', withUnits ? closestForm(schema, withUnits, value) : schema, value);
  } catch (error) {
    // Zod throws for some values, such as an object whose `length` is deeply nested or cannot become a number.
    throw error instanceof TypeError || error instanceof RangeError ? invalid() : error;
  }
}

/** The form in which a body is written. An invalid body thus gets errors with the field names that it uses. */
function closestForm(plain: z.ZodType, withUnits: z.ZodType, value: unknown): z.ZodType {
  const { error } = plain.safeParse(value);
  if (error === undefined) return plain;
  return countUnknownFields(error) < countUnknownFields(withUnits.safeParse(value).error) ? plain : withUnits;
}

function countUnknownFields(error: z.ZodError | undefined): number {
  return error?.issues.flatMap((issue) => (issue.code === 'unrecognized_keys' ? issue.keys : [])).length ?? 0;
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

/** Counts bytes while reading. Content-Length is untrusted and serves only to reject a request early. */
async function readBody(request: Request, limits: BodyLimits): Promise<Uint8Array> {
  const { maxBodyBytes, charge } = limits;
  if (Number(request.headers.get('content-length') ?? 0) > maxBodyBytes) throw tooLarge(limits);
  const bytes = await readAtMost(request.body, maxBodyBytes, charge).catch((error) => {
    if (error instanceof ProblemError) throw error;
    const detail = 'The body is incomplete. Send the request again.';
    throw new ProblemError({ code: 'bad-request', detail }, { cause: error });
  });
  if (bytes === undefined) throw tooLarge(limits);
  return bytes;
}

const tooLarge = ({ maxBodyBytes }: BodyLimits) =>
  new ProblemError({
    code: 'too-large',
    detail: `the body is longer than the ${maxBodyBytes} bytes allowed here`,
  });
