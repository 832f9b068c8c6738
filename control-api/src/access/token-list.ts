/**
 * The stored list of tokens, and the pure rules for changing it.
 *
 * The tokens `admin` and `viewer` come from secrets outside the store, such as a file. A new value there replaces the token of that
 * name, also a revoked one. So the owner of that secret can always get back in.
 */
import { type TokenRole, TokenView, tokenRoles } from '@skep/contract';
import * as z from 'zod';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { BuiltInName } from '../ports/token-secrets.ts';

const StoredToken = TokenView.omit({ isExpired: true }).extend({
  hash: z.string(),
  /** Admins put `viewer` into links, so the control API derives that token again from this and its master secret. */
  salt: z.string().optional(),
});
export type StoredToken = z.infer<typeof StoredToken>;

export const TokenList = z.object({
  tokens: z.array(StoredToken),
  revoked: z.array(z.object({ name: z.string(), hash: z.string() })),
});
export type TokenList = z.infer<typeof TokenList>;

const builtInNames: readonly BuiltInName[] = ['admin', 'viewer'];
/** The hashes of the values in the outside secrets. */
export type SecretHashes = Partial<Record<BuiltInName, string>>;

const MAX_TOKENS = 500;
/** These hashes let a refusal name the revoked token. */
const MAX_REVOKED = 200;

export const isBuiltIn = (name: string): name is BuiltInName => builtInNames.includes(name as BuiltInName);
export const isExpired = ({ expiresAtMs = Infinity }: StoredToken, now: number) => expiresAtMs <= now;
const conflict = (detail: string) => new ProblemError({ code: 'token-conflict', detail });

/** The list as it applies with these secrets. */
export function withSecrets(list: TokenList, secrets: SecretHashes): TokenList {
  const known = new Set([...list.tokens, ...list.revoked].map(({ hash }) => hash));
  const changed = builtInNames.flatMap((name) => {
    const hash = secrets[name];
    return hash === undefined || known.has(hash) ? [] : [{ name, role: name, hash }];
  });
  const others = list.tokens.filter(({ name }) => !changed.some((token) => token.name === name));
  return { ...list, tokens: [...changed, ...others] };
}

/** Whether a release that knows only the secrets would accept a revoked token. */
export const wouldRevive = ({ revoked }: TokenList, secrets: SecretHashes): boolean =>
  revoked.some(({ hash }) => Object.values(secrets).includes(hash));

/** Throws ProblemError `not-found`. */
export function tokenNamed({ tokens }: TokenList, name: string): StoredToken {
  const token = tokens.find((each) => each.name === name);
  if (token !== undefined) return token;
  throw new ProblemError({
    code: 'not-found',
    detail: `There is no token ${name}. See \`skep tokens list\`.`,
  });
}

/** Throws ProblemError unless a token of this name can be created. An expired token gives up its name. */
export function checkNew({ tokens }: TokenList, name: string, role: TokenRole, now: number): void {
  const others = tokens.filter((token) => token.name !== name);
  if (tokens.some((token) => token.name === name && !isExpired(token, now)))
    throw conflict(`The token ${name} exists. Rotate it, revoke it, or choose another name.`);
  if (tokenRoles.includes(name as TokenRole) && name !== role)
    throw conflict(`A token with the name ${name} must have that role. Choose another name.`);
  if (others.length >= MAX_TOKENS) throw conflict(`There are ${MAX_TOKENS} tokens. Revoke one first.`);
}

/** Throws ProblemError if the token may not have its expiry. */
export function checkExpiry(token: StoredToken, now: number): void {
  if (isBuiltIn(token.name) && token.expiresAtMs !== undefined)
    throw conflict(`The token ${token.name} cannot expire. Create a token with another name for that.`);
  if (isExpired(token, now)) throw conflict(`The token ${token.name} has expired. Give it a new lifetime.`);
}

/** Throws ProblemError if no admin would remain. */
export function checkRevocation(list: TokenList, name: string, now: number): void {
  tokenNamed(list, name);
  if (!list.tokens.some((token) => token.name !== name && token.role === 'admin' && !isExpired(token, now)))
    throw conflict(`${name} is the last admin. Rotate it, or create another admin first.`);
}

/** Revokes the token of this name, if there is one, and puts `next` in its place. */
export function replaced(
  list: TokenList,
  secrets: SecretHashes,
  name: string,
  next?: StoredToken,
): TokenList {
  const old = list.tokens.filter((token) => token.name === name).map(({ hash }) => ({ name, hash }));
  // A value that is still in a secret would count as a new one if the list forgot it.
  const revoked = [...list.revoked, ...old].filter(
    ({ hash }, index, all) => index >= all.length - MAX_REVOKED || Object.values(secrets).includes(hash),
  );
  const others = list.tokens.filter((token) => token.name !== name);
  return { ...list, tokens: next ? [...others, next] : others, revoked };
}
