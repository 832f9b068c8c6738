/** Knows the valid tokens, changes them, and ends the work of a token that is no longer valid. */
import { type IssuedToken, readStored, type TokenRole, type TokenView, tableKeys } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import type { Host, Timer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { KeyedQueue } from '@skep/host/timing';
import { ProblemError } from '../decisions/state/problem-error.ts';
import { type Json, type Store, StoreError, type Write } from '../ports/store.ts';
import type { BuiltInName, TokenSecrets } from '../ports/token-secrets.ts';
import { hashText, tokenId, viewerSecret } from './credentials.ts';
import {
  checkExpiry,
  checkNew,
  checkRevocation,
  isBuiltIn,
  isExpired,
  replaced,
  type SecretHashes,
  type StoredToken,
  TokenList,
  tokenNamed,
  withSecrets,
  wouldRevive,
} from './token-list.ts';

/** The rights of a valid token. Its sign-ins and signed URLs share this object. */
export interface Grant {
  readonly name: string;
  readonly role: TokenRole;
  /** Names the token in a signed URL, and reveals nothing about it. */
  readonly id: string;
  /** Aborts with a ProblemError when the token is revoked or expires. */
  readonly ended: AbortSignal;
  readonly isAudited: boolean;
}

export interface TokensComponents {
  readonly host: Host;
  readonly store: Store;
  readonly secrets: TokenSecrets | undefined;
}

export interface TokensOptions {
  readonly adminToken: string;
  readonly viewerToken?: string;
  readonly masterSecret: Uint8Array;
  readonly sharesStore?: boolean;
  /** Called when the owner has given the secret of this token a new value. */
  readonly onNewSecret: (name: string) => void;
  readonly onError: (message: string) => void;
}

export const MIN_SECRET_BYTES = 16;
const KEY = 'access/tokens';
/** The first format in which the store knows of revocations. */
const REVOCATION_FORMAT = 3;
/** A revocation by another control API, and an expiry, must end a stream within five seconds. */
const CHECK_MS = 2_000;
const listFormat = { schema: TokenList, remedy: 'Restore the store from a backup.' };

export class Tokens {
  readonly #components: TokensComponents;
  readonly #options: TokensOptions;
  readonly #queue = new KeyedQueue();
  /** By the hash of the token. */
  readonly #grants = new Map<string, Grant & { readonly ending?: AbortController }>();
  readonly #ownTokens = new Map<string, string>();
  #secrets: Partial<Record<BuiltInName, string>>;
  #secretsReadMs: number;
  #stored: { readonly version: number; readonly list: TokenList } = {
    version: 0,
    list: { tokens: [], revoked: [] },
  };
  /** The stored list, with the current secrets. */
  #list = this.#stored.list;
  #hasStoreFormat = false;
  #lastProblem: string | undefined;
  #timer: Timer | undefined;
  #isChecking = false;
  #isStopped = false;

  constructor(components: TokensComponents, options: TokensOptions) {
    this.#components = components;
    this.#options = options;
    this.#secrets = defined({ admin: options.adminToken, viewer: options.viewerToken });
    this.#secretsReadMs = components.host.clock.now();
  }

  /** Rejects with `StoreError` or `UnreadableData`. */
  async load(): Promise<void> {
    const { store } = this.#components;
    const row = await store.get(KEY);
    if (row !== undefined && row.version !== this.#stored.version) {
      this.#hasStoreFormat = (await store.get(tableKeys.storeFormat)) !== undefined;
      this.#stored = {
        version: row.version,
        list: readStored(listFormat, row.value, `The store's row ${KEY}`),
      };
    }
    this.#apply();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Returns undefined unless the token with this hash is valid. */
  grantOf(hash: string): Grant | undefined {
    const token = this.#list.tokens.find((each) => each.hash === hash);
    if (token && isExpired(token, this.#now()) && this.#grants.has(hash)) this.#apply();
    return this.#grants.get(hash);
  }

  grantWithId(id: string): Grant | undefined {
    const [hash] = [...this.#grants].find(([, grant]) => grant.id === id) ?? [];
    return hash === undefined ? undefined : this.grantOf(hash);
  }

  /** Explains why a hash has no grant. `name` is that of a token that was once valid. */
  refusalOf(hash: string): { readonly name?: string; readonly error: ProblemError } {
    const expired = this.#list.tokens.find((token) => token.hash === hash);
    const { name } = expired ?? this.#list.revoked.find((token) => token.hash === hash) ?? {};
    if (name === undefined) return { error: unauthorized('unknown token') };
    const remedy = this.#components.secrets?.remedy;
    const isLockedOut = remedy !== undefined && name === 'admin' && !this.#has('admin');
    const advice = isLockedOut ? `To get a new one, ${remedy}.` : 'Ask an admin for a new one.';
    const what = expired ? 'has expired' : this.#has(name) ? 'has a new secret' : 'was revoked';
    return { name, error: unauthorized(`The token ${name} ${what}. ${advice}`) };
  }

  /** An admin's token for code in this process. It is in no list, so nobody can revoke it. */
  ownToken(name: string, isAudited: boolean): string {
    const known = this.#ownTokens.get(name);
    if (known !== undefined) return known;
    const token = this.#randomHex();
    const hash = this.#hash(token);
    const { signal: ended } = new AbortController();
    this.#grants.set(hash, { name, role: 'admin', id: this.#idOf(hash), ended, isAudited });
    this.#ownTokens.set(name, token);
    return token;
  }

  /** The secret of the token `viewer`, unless that is revoked. */
  get viewerToken(): string | undefined {
    const token = this.#list.tokens.find(({ name }) => name === 'viewer');
    return token?.salt === undefined ? token && this.#secrets.viewer : this.#viewerSecret(token.salt);
  }

  list(): TokenView[] {
    const views = this.#list.tokens.map((token) => this.#view(token));
    return views.sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  // ---- These three reject with ProblemError or StoreError.

  create(by: Grant, wish: { name: string; role: TokenRole; expiresInMs?: number }): Promise<IssuedToken> {
    return this.#inTurn(() => {
      checkNew(this.#list, wish.name, wish.role, this.#now());
      return this.#issue(by, { name: wish.name, role: wish.role }, wish.expiresInMs);
    });
  }

  rotate(by: Grant, name: string, expiresInMs: number | undefined): Promise<IssuedToken> {
    return this.#inTurn(() => this.#issue(by, tokenNamed(this.#list, name), expiresInMs));
  }

  revoke(by: Grant, name: string): Promise<void> {
    return this.#inTurn(() => {
      by.ended.throwIfAborted();
      checkRevocation(this.#list, name, this.#now());
      return this.#commit(replaced(this.#list, this.#secretHashes(), name));
    });
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    return this.#queue.run(KEY, async () => {
      await this.load();
      return change();
    });
  }

  async #issue(
    by: Grant,
    { name, role, expiresAtMs }: Pick<StoredToken, 'name' | 'role' | 'expiresAtMs'>,
    expiresInMs: number | undefined,
  ): Promise<IssuedToken> {
    by.ended.throwIfAborted();
    const createdAtMs = this.#now();
    const salt = name === 'viewer' ? this.#randomHex() : undefined;
    const secret = salt === undefined ? `skep_${this.#randomHex()}` : this.#viewerSecret(salt);
    const token: StoredToken = defined({
      name,
      role,
      hash: this.#hash(secret),
      salt,
      createdAtMs,
      createdBy: by.name,
      expiresAtMs: expiresInMs === undefined ? expiresAtMs : createdAtMs + expiresInMs,
    });
    checkExpiry(token, createdAtMs);
    const list = replaced(this.#list, this.#secretHashes(), name, token);
    // The secret comes first, so that a crash cannot leave its owner with a revoked token.
    if (isBuiltIn(name)) await this.#writeSecret(name, secret);
    await this.#commit(list);
    return { ...this.#view(token), token: secret };
  }

  async #writeSecret(name: BuiltInName, secret: string): Promise<void> {
    const write = this.#components.secrets?.write[name];
    if (write === undefined) return;
    await write(secret).catch((error) => {
      const detail = `The control API cannot write the secret of ${name} (${messageOf(error)}). Put a new value into it yourself.`;
      throw new ProblemError({ code: 'token-conflict', detail });
    });
    this.#secrets = { ...this.#secrets, [name]: secret };
  }

  async #commit(list: TokenList): Promise<void> {
    const writes: Write[] = [{ key: KEY, expectedVersion: this.#stored.version, put: list as Json }];
    if (!this.#hasStoreFormat && wouldRevive(list, this.#secretHashes()))
      writes.push({ key: tableKeys.storeFormat, expectedVersion: 0, put: { format: REVOCATION_FORMAT } });
    if (!(await this.#components.store.commit(writes)))
      throw new StoreError('another control API has changed the tokens');
    this.#stored = { version: this.#stored.version + 1, list };
    this.#hasStoreFormat ||= writes.length > 1;
    this.#apply();
  }

  /** Makes the grants equal to the valid tokens. */
  #apply(): void {
    this.#list = withSecrets(this.#stored.list, this.#secretHashes());
    const valid = this.#list.tokens.filter((token) => !isExpired(token, this.#now()));
    for (const [hash, { ending }] of this.#grants) {
      if (ending === undefined || valid.some((token) => token.hash === hash)) continue;
      this.#grants.delete(hash);
      ending.abort(this.refusalOf(hash).error);
    }
    for (const { name, role, hash } of valid.filter((token) => !this.#grants.has(token.hash))) {
      const ending = new AbortController();
      this.#grants.set(hash, {
        name,
        role,
        id: this.#idOf(hash),
        ended: ending.signal,
        ending,
        isAudited: true,
      });
    }
    const { host, secrets } = this.#components;
    const canChange = secrets || this.#options.sharesStore || valid.some(({ expiresAtMs }) => expiresAtMs);
    if (canChange && !this.#isStopped) this.#timer ??= host.clock.setTimer(CHECK_MS, () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    this.#apply();
    if (this.#isChecking) return;
    this.#isChecking = true;
    void this.#queue.run(KEY, async () => {
      const results = await Promise.allSettled([
        this.#options.sharesStore && this.load(),
        this.#readSecrets(),
      ]);
      const failure = results.find((result) => result.status === 'rejected');
      const problem = failure && `The tokens stay as they are: ${messageOf(failure.reason)}`;
      if (problem !== undefined && problem !== this.#lastProblem) this.#options.onError(problem);
      this.#lastProblem = problem ?? this.#lastProblem;
      this.#isChecking = false;
      this.#apply();
    });
  }

  async #readSecrets(): Promise<void> {
    const { host, secrets } = this.#components;
    if (secrets === undefined || host.clock.now() < this.#secretsReadMs + secrets.refreshMs) return;
    this.#secretsReadMs = host.clock.now();
    const values = await secrets.read();
    if (Object.values(values).some((value) => value.length < MIN_SECRET_BYTES))
      throw new Error(`a token needs at least ${MIN_SECRET_BYTES} characters`);
    this.#secrets = { ...this.#secrets, ...values };
    for (const { name, hash } of withSecrets(this.#stored.list, this.#secretHashes()).tokens)
      if (!this.#list.tokens.some((known) => known.hash === hash)) this.#options.onNewSecret(name);
  }

  #view(token: StoredToken): TokenView {
    const { hash: _hash, salt: _salt, ...view } = token;
    return { ...view, isExpired: isExpired(token, this.#now()) };
  }

  #secretHashes(): SecretHashes {
    return Object.fromEntries(
      Object.entries(this.#secrets).map(([name, value]) => [name, this.#hash(value)]),
    );
  }

  #has(name: string): boolean {
    return this.#list.tokens.some((token) => token.name === name);
  }

  #now(): number {
    return Math.floor(this.#components.host.clock.wallTime());
  }

  #hash(token: string): string {
    return hashText(this.#components.host.compute, token);
  }

  #idOf(hash: string): string {
    return tokenId(this.#components.host.compute, this.#options.masterSecret, hash);
  }

  #viewerSecret(salt: string): string {
    return viewerSecret(this.#components.host.compute, this.#options.masterSecret, salt);
  }

  #randomHex(): string {
    return toHex(this.#components.host.random.bytes(32));
  }
}

const unauthorized = (detail: string) => new ProblemError({ code: 'unauthorized', detail });
