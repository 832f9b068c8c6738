/** The type of an entry in the endpoint tables. */
import type * as z from 'zod';
import type { TokenRole } from './token-roles.ts';

/**
 * The credential that an endpoint requires:
 * - `anyone`: none.
 * - `joiner`: a join secret in the body.
 * - `agent`: the token of a machine in the cluster.
 * - `viewer`, `operator`, `admin`: a token with at least this role.
 */
export type Access = 'anyone' | 'joiner' | 'agent' | TokenRole;

export interface Endpoint {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Path with OpenAPI-style `{name}` parameters. */
  readonly path: string;
  readonly access: Access;
  /** A field of the query or the body that only an admin may set to true. */
  readonly adminSwitch?: string;
  /** Whether a call leaves an entry in the audit record. By default, each call with a role does, except for a GET. */
  readonly isAudited?: boolean;
  readonly summary: string;
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject;
  /** The schema of a JSON body, or the media type of a body that the handler reads as a stream. */
  readonly body?: z.ZodType | 'application/gzip' | 'application/x-tar' | 'application/octet-stream';
  /** The same body with the field names and units of scenario files. The control API accepts both forms. */
  readonly bodyWithUnits?: z.ZodType;
  readonly status: 200 | 201 | 202 | 204;
  /** The schema of a JSON response, or the media type of any other response. */
  readonly response:
    | z.ZodType
    | 'text/plain'
    | 'text/html'
    | 'text/csv'
    | 'text/event-stream'
    | 'image/svg+xml'
    | 'application/octet-stream'
    | 'application/x-tar'
    | 'none';
}

/** Type-checks an entry and preserves its literal types. */
export const endpoint = <const E extends Endpoint>(entry: E): E => entry;
