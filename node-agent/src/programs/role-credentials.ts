/**
 * Serves the credentials of the group's IAM role to the program, as ECS does for a task.
 * https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html
 */
import { CREDENTIALS_PORT, type IamRole, type RoleCredentials } from '@skep/contract/cluster/iam-role';
import { messageOf } from '@skep/contract/unknown-values';
import type { HttpServer } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { type Backoff, backoffMs, sleep } from '@skep/host/timing';
import type { MachineContext } from '../ports/service.ts';

type Context = Pick<MachineContext, 'host' | 'config' | 'directClient'>;

const LOOPBACK = '127.0.0.1';
const retry: Backoff = { firstMs: 1_000, maxMs: 15_000 };
const REQUEST_MS = 30_000;
/** The agent renews credentials after this share of their life. The rest covers an outage of the control API. */
const RENEWAL_SHARE = 0.25;
/** A new role, or a restart of the control API, makes some tries fail. That is not worth a warning. */
const QUIET_FAILURES = 5;

export class RoleCredentialServer {
  /** Why the latest try to get credentials has failed. */
  problem: string | undefined;
  readonly #context: Context;
  readonly #warn: (message: string) => void;
  /** Without it, a program that fetches URLs for its users could be made to return the credentials. */
  #token: string | undefined;
  /** Rust's `object_store` takes the token only from a file. */
  readonly #tokenFile: string;
  #server: HttpServer | undefined;
  #arn: string | undefined;
  #renewal: AbortController | undefined;
  #credentials: RoleCredentials | undefined;

  constructor(context: Context, warn: (message: string) => void) {
    this.#context = context;
    this.#warn = warn;
    this.#tokenFile = `${context.config.dataDirectory}/aws-token`;
  }

  /** Whether a role is set, and its first credentials have not arrived yet. */
  get isWaiting(): boolean {
    return this.#arn !== undefined && this.#credentials === undefined;
  }

  /** The variables by which AWS's SDKs find this server. The instance's metadata is blocked, so they need the region too. */
  variables(role: IamRole | undefined): Record<string, string> {
    if (role === undefined) return {};
    return {
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `http://${LOOPBACK}:${CREDENTIALS_PORT}/credentials`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN: this.#ownToken(),
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: this.#tokenFile,
      AWS_REGION: role.region,
      AWS_DEFAULT_REGION: role.region,
    };
  }

  #ownToken(): string {
    this.#token ??= toHex(this.#context.host.random.bytes(32));
    return this.#token;
  }

  /** Serves this role from now on, or closes the port if there is none. Rejects if the port is taken. */
  async setRole(role: IamRole | undefined): Promise<void> {
    if (role?.arn === this.#arn) return;
    this.#arn = role?.arn;
    this.#renewal?.abort();
    this.#credentials = undefined;
    this.problem = undefined;
    if (role === undefined) {
      await this.#server?.close();
      this.#server = undefined;
      return;
    }
    await this.#context.host.files.writeAtomic(this.#tokenFile, new TextEncoder().encode(this.#ownToken()));
    this.#renewal = new AbortController();
    void this.#renew(this.#renewal.signal);
    const local = { host: LOOPBACK, port: CREDENTIALS_PORT };
    this.#server ??= await this.#context.host.http.serve(local, (request) => this.#answer(request));
  }

  /** Never waits for the control API, because an SDK gives up after a second. */
  #answer({ headers }: Request): Response {
    const refuse = (status: number, Code: string, Message: string) =>
      Response.json({ Code, Message }, { status });
    if (headers.get('authorization') !== this.#token)
      return refuse(
        401,
        'Unauthorized',
        'Send AWS_CONTAINER_AUTHORIZATION_TOKEN as the Authorization header.',
      );
    if (this.#leftMs() > 0) return Response.json(this.#credentials);
    return refuse(503, 'Unavailable', this.problem ?? 'The node has no valid credentials yet. Try again.');
  }

  #leftMs(): number {
    if (this.#credentials === undefined) return 0;
    return Date.parse(this.#credentials.Expiration) - this.#context.host.clock.wallTime();
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { host, config, directClient } = this.#context;
    const request = { params: { cluster: config.cluster }, signal, timeoutMs: REQUEST_MS };
    let failures = 0;
    while (!signal.aborted) {
      let waitMs: number;
      try {
        const credentials = await directClient().getRoleCredentials(request);
        signal.throwIfAborted();
        this.#credentials = credentials;
        this.problem = undefined;
        failures = 0;
        waitMs = Math.max(retry.firstMs, this.#leftMs() * RENEWAL_SHARE);
      } catch (error) {
        if (signal.aborted) return;
        this.problem = messageOf(error);
        if (failures === QUIET_FAILURES) this.#warn(`The node gets no new AWS credentials: ${this.problem}`);
        waitMs = backoffMs(retry, failures);
        failures += 1;
      }
      await sleep(host.clock, waitMs, signal).catch(() => undefined);
    }
  }
}
