/**
 * A connection to a deployment's control API. It keeps a tunnel open to the current instance, and provides a
 * client that uses the current token.
 */
import { type ApiClient, ApiError } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { sleep } from '@skep/host/timing';
import { apiClient } from '../../api/client.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { freePort } from '../../basics/free-port.ts';
import { printable } from '../../basics/terminal/format.ts';
import { aborted, until } from '../../basics/timing.ts';
import { startTunnel, type Tunnel } from '../../basics/tunnel.ts';
import type { TargetDeployment } from './deployment.ts';
import { awsOptionsOf, requireSessionManager, sessionCommand } from './session-manager.ts';
import type { ControlAccess } from './stack-outputs.ts';
import { rejectedToken, type TokenSource } from './token-source.ts';

/** The control API's loopback port on its instance. */
const CONTROL_API_PORT = 7701;
const POLL_MS = 300;
/** Delay before reopening a tunnel. The instance may be restarting or being replaced. */
const REOPEN_MS = 3_000;
const REOPEN_TIMEOUT_MS = 60_000;
/** Interval between checks that the control API still accepts the token. */
const TOKEN_CHECK_MS = 5_000;
/** Session Manager's error for an instance that has not registered yet. */
const notRegistered = /TargetNotConnected/;

export interface RemoteApiOptions {
  /** Local port. 0 picks a free one. */
  readonly port: number;
  readonly outputs: ControlAccess;
  readonly tokenSource: TokenSource;
  /** With this, the connection follows a new stack of the same name. It is called when the tunnel is open with a new token. */
  readonly onNewToken?: () => Promise<void>;
  /** Prints status messages about the tunnel. */
  readonly note: (text: string) => void;
}

/** The caller must call `close`. */
export class RemoteApi {
  readonly url: string;
  api: ApiClient;
  /** Never print it. */
  token: string;
  readonly #context: Context;
  readonly #deployment: TargetDeployment;
  readonly #options: RemoteApiOptions;
  #outputs: ControlAccess;
  /** The token that the caller knows. */
  #announcedToken: string;
  #tunnel: Tunnel | undefined;

  private constructor(
    { context, deployment }: { context: Context; deployment: TargetDeployment },
    options: RemoteApiOptions,
    token: string,
  ) {
    this.#context = context;
    this.#deployment = deployment;
    this.#options = options;
    this.#outputs = options.outputs;
    this.token = token;
    this.#announcedToken = token;
    this.url = `http://127.0.0.1:${options.port}`;
    this.api = apiClient(context.host, this.url, token, context.interrupts.signal);
  }

  /**
   * Creates the connection without opening it. Rejects with `CliError` if a program or permission is missing.
   */
  static async prepare(
    components: { context: Context; deployment: TargetDeployment },
    options: RemoteApiOptions,
  ): Promise<RemoteApi> {
    requireSessionManager(components.context.env.PATH ?? '');
    const token = await options.tokenSource.read(options.outputs);
    const port = options.port === 0 ? await freePort() : options.port;
    return new RemoteApi(components, { ...options, port }, token);
  }

  /** Resolves with the instance id once the control API responds. Rejects with `CliError`. */
  async open(timeoutMs: number): Promise<string> {
    const { host, interrupts } = this.#context;
    const { account } = this.#deployment;
    const awsOptions = awsOptionsOf(this.#deployment);
    const { port } = this.#options;
    const group = this.#outputs.ControlGroup;
    const [instanceId] = await account.instancesOf(group);
    if (instanceId === undefined) {
      throw new CliError(
        'not-running',
        exitCodes.unreachable,
        `No instance of the control API is in service (group ${group}). Try again in a few minutes, and check that the deployment has not expired.`,
      );
    }
    let closeReason: string | undefined;
    const begin = () => {
      closeReason = undefined;
      const tunnel = startTunnel(
        sessionCommand({ instanceId, remotePort: CONTROL_API_PORT, localPort: port, awsOptions }),
      );
      this.#tunnel = tunnel;
      void tunnel.ended.then((lastLine) => {
        closeReason = lastLine;
      });
    };
    begin();
    const timing = {
      clock: host.clock,
      signal: interrupts.signal,
      timeoutMs,
      everyMs: POLL_MS,
      awaited: () => `the control API on ${instanceId} to respond through the tunnel`,
    };
    return until(timing, async (signal) => {
      if (closeReason !== undefined) {
        if (!notRegistered.test(closeReason)) {
          throw new CliError(
            'tunnel',
            exitCodes.unreachable,
            `The tunnel to ${instanceId} closed: ${printable(closeReason)}`,
          );
        }
        await sleep(host.clock, REOPEN_MS, signal);
        begin();
      }
      const healthy = await this.api.health({}).catch((error) => {
        if (isTransient(error)) return undefined;
        throw error;
      });
      return healthy?.ok ? instanceId : undefined;
    });
  }

  /** Reopens the tunnel whenever it closes, until the signal is aborted. Never rejects. */
  async hold(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context.host;
    while (!signal.aborted) {
      const closeReason = await Promise.race([this.#tunnel?.ended, aborted(signal)]);
      if (signal.aborted) return;
      this.#options.note(`The tunnel closed (${printable(closeReason ?? '')}); opening it again.`);
      for (let isOpen = false; !isOpen && !signal.aborted; ) {
        await sleep(clock, REOPEN_MS, signal).catch(() => undefined);
        isOpen = await this.#reopened(signal);
      }
    }
  }

  /** Rejects with `CliError` if the control API does not accept the token. */
  async requireValidToken(): Promise<void> {
    if (await this.#isRejected()) throw rejectedToken(this.#deployment, this.#options.tokenSource);
  }

  /**
   * Reads the token again whenever the control API rejects it, until the signal is aborted. Rejects with
   * `CliError` if the user's own token stays invalid. A rejected admin secret may be in the middle of a change.
   */
  async followToken(signal: AbortSignal): Promise<void> {
    const { note, tokenSource } = this.#options;
    while (!signal.aborted) {
      await sleep(this.#context.host.clock, TOKEN_CHECK_MS, signal).catch(() => undefined);
      if (!(await this.#isRejected())) continue;
      try {
        await this.#readAccess();
        await this.#announceToken();
      } catch (error) {
        if (!signal.aborted) note(messageOf(error));
      }
      if (tokenSource.ownPlace !== undefined) await this.requireValidToken();
    }
  }

  async close(): Promise<void> {
    await this.#tunnel?.close();
  }

  /** Other errors say nothing about the token. For example, the tunnel may be closed. */
  #isRejected(): Promise<boolean> {
    return this.api.getSession({}).then(
      () => false,
      (error) => error instanceof ApiError && error.status === 401,
    );
  }

  async #announceToken(): Promise<void> {
    if (this.token !== this.#announcedToken) await this.#options.onNewToken?.();
    this.#announcedToken = this.token;
  }

  async #readAccess(): Promise<void> {
    const { account, stack } = this.#deployment;
    const { host, interrupts } = this.#context;
    this.#outputs = await account.controlAccess(stack);
    this.token = await this.#options.tokenSource.read(this.#outputs);
    this.api = apiClient(host, this.url, this.token, interrupts.signal);
  }

  async #reopened(signal: AbortSignal): Promise<boolean> {
    await this.close();
    try {
      if (this.#options.onNewToken) await this.#readAccess();
      await this.open(REOPEN_TIMEOUT_MS);
      await this.#announceToken();
      this.#options.note('The tunnel is open again.');
      return true;
    } catch (error) {
      if (!signal.aborted) this.#options.note(messageOf(error));
      return false;
    }
  }
}

/** The tunnel accepts connections before the control API does, so early requests can fail. */
function isTransient(error: unknown): boolean {
  if (error instanceof CliError) return error.code === 'unreachable';
  return error instanceof ApiError && (error.status === 503 || error.problem === undefined);
}
