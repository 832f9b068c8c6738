/** The endpoints for named tokens and for the audit record. */
import * as z from 'zod';
import { ClusterName } from '../cluster/identity.ts';
import { fileForm } from '../scenario/file-form.ts';
import { endpoint } from './endpoint.ts';
import { tokenRoles } from './token-roles.ts';

export const TokenName = z
  .string()
  .regex(
    /^[a-z0-9][a-z0-9._@-]{0,62}$/,
    'Write a name such as alice or ci: up to 63 lowercase letters, digits and the characters . _ @ -',
  );

export const TokenView = z
  .object({
    name: TokenName,
    role: z.enum(tokenRoles),
    createdAtMs: z.number().optional().describe('The time of the creation, or of the last rotation.'),
    createdBy: z.string().optional().describe('Missing for the two tokens that the control API begins with.'),
    expiresAtMs: z.number().optional(),
    isExpired: z.boolean(),
  })
  .meta({ id: 'Token' });
export type TokenView = z.infer<typeof TokenView>;

export const IssuedToken = TokenView.extend({
  token: z.string().describe('The secret. No other call returns it.'),
}).meta({ id: 'IssuedToken' });
export type IssuedToken = z.infer<typeof IssuedToken>;

const TEN_YEARS_MS = 315_360_000_000;
const expiresInMs = z.int().min(1_000).max(TEN_YEARS_MS).optional().describe('The lifetime of the token.');
const NewToken = z.strictObject({ name: TokenName, role: z.enum(tokenRoles), expiresInMs });
const Rotation = z.strictObject({ expiresInMs });

export const AuditEntry = z
  .object({
    atMs: z.number(),
    by: z.string().optional().describe('The name of a token, or `stack NAME`. Missing for an unknown token.'),
    action: z.string().describe('The id of the operation, such as `stopNode`.'),
    cluster: z.string().optional(),
    target: z.string().optional().describe('The node, disk, token or other thing that the request names.'),
    options: z.string().optional().describe('Such as `emptyDisk` or `role=viewer`.'),
    command: z.array(z.string()).optional().describe('The command of an `exec`. Only an admin gets it.'),
    path: z.string().optional().describe('The path of a copy on the node. Only an admin gets it.'),
    refusal: z.string().optional().describe('The code of the problem, if the request has ended in one.'),
    skipped: z.int().optional().describe('Earlier refusals of this caller that came too fast for an entry.'),
  })
  .meta({ id: 'AuditEntry' });
export type AuditEntry = z.infer<typeof AuditEntry>;

const token = z.object({ tokenName: TokenName });

export const accessEndpoints = {
  listTokens: endpoint({
    method: 'GET',
    path: '/v1/tokens',
    access: 'admin',
    summary: 'Lists the tokens, without their secrets.',
    status: 200,
    response: z.array(TokenView),
  }),
  createToken: endpoint({
    method: 'POST',
    path: '/v1/tokens',
    access: 'admin',
    summary: 'Creates a token, and returns its secret once.',
    body: NewToken.meta({ id: 'NewToken' }),
    bodyWithUnits: z.lazy(() => fileForm(NewToken)),
    status: 201,
    response: IssuedToken,
  }),
  rotateToken: endpoint({
    method: 'POST',
    path: '/v1/tokens/{tokenName}/rotate',
    access: 'admin',
    summary:
      'Revokes the secret of a token, and returns a new one. By default, the time of its expiry stays.',
    params: token,
    body: Rotation.meta({ id: 'TokenRotation' }),
    bodyWithUnits: z.lazy(() => fileForm(Rotation)),
    status: 200,
    response: IssuedToken,
  }),
  revokeToken: endpoint({
    method: 'DELETE',
    path: '/v1/tokens/{tokenName}',
    access: 'admin',
    summary: 'Revokes a token, and ends its streams, terminals, signed URLs and sign-ins.',
    params: token,
    status: 204,
    response: 'none',
  }),
  listAudit: endpoint({
    method: 'GET',
    path: '/v1/audit',
    access: 'operator',
    summary:
      'Lists the latest requests that changed something, entered a node or were refused, oldest first.',
    // A misspelled filter must not look like a complete answer.
    query: z.strictObject({
      by: z.string().max(200).optional().describe('Only the requests of this token.'),
      cluster: ClusterName.optional(),
      refused: z.enum(['true', 'false']).optional().describe('Only refused requests, or only the others.'),
      limit: z.coerce.number().int().min(1).max(20_000).default(200),
    }),
    status: 200,
    response: z.array(AuditEntry),
  }),
} as const;
