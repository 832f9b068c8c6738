/**
 * Sends queries and dispatches responses, with one timer for all timeouts. Each query results in exactly one
 * `onResponse` or `onFailure` call. An `onSlow` call may come first.
 */
import type { Address, Clock, Random, Timer } from '@skep/host';
import { encodeQuery, type KrpcError, type KrpcResponse, type QueryBody, withoutNearer } from './krpc.ts';
import { Transactions } from './transactions.ts';

/** Receives the results of one query. */
export interface ResponseHandler {
  /** `response` holds views of the datagram, valid during the call only. */
  onResponse(response: KrpcResponse): void;
  /** The response is taking longer than usual, but may still arrive. */
  onSlow?(): void;
  /** The node returned an error, or the query timed out after 4 seconds. */
  onFailure(error?: KrpcError): void;
}

export interface RpcComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly owner: RpcOwner;
}

export interface RpcOwner {
  /** Whether a query may go to this IP address. */
  mayAsk(host: string): boolean;
  /** Sends a datagram. The buffer is valid only during the call. */
  send(datagram: Uint8Array, to: Address): void;
  /** Called for each response, before the query's handler. */
  onAnswered(response: KrpcResponse, from: Address, nowMs: number): void;
  /** Called for each timeout, after the query's handler. */
  onUnanswered(address: Address): void;
}

export class Rpc {
  readonly #clock: Clock;
  readonly #owner: RpcOwner;
  readonly #transactions: Transactions<ResponseHandler>;
  #timer: Timer | undefined;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isClosed = false;
  readonly #onTimer = (): void => this.#wake();

  constructor({ clock, random, owner }: RpcComponents) {
    this.#clock = clock;
    this.#owner = owner;
    this.#transactions = new Transactions({ random });
  }

  get outstanding(): number {
    return this.#transactions.outstanding;
  }

  /**
   * Sends a query. Returns false and never calls `handler` if 512 queries are pending, this Rpc is closed, or
   * the address is invalid or forbidden.
   */
  query(address: Address, body: QueryBody, handler: ResponseHandler): boolean {
    if (this.#isClosed || !this.#owner.mayAsk(address.host)) return false;
    const nowMs = this.#clock.now();
    const transactionId = this.#transactions.begin(address, handler, nowMs);
    if (transactionId === undefined) return false;
    this.#owner.send(encodeQuery(body, transactionId), address);
    this.#wakeBy(nowMs + this.#transactions.slowAfterMs, nowMs);
    return true;
  }

  /** Passes a response or error to its handler. Returns false if it matches no pending query. */
  receive(answer: KrpcResponse | KrpcError, from: Address, nowMs: number): boolean {
    const transaction = this.#transactions.match(answer.transactionId, from, nowMs);
    if (transaction === undefined) return false;
    // The new round-trip sample may have lowered the threshold for slow queries.
    if (this.#transactions.outstanding > 0) this.#wakeBy(nowMs + this.#transactions.slowAfterMs, nowMs);
    if (answer.kind === 'response') {
      const response = withoutNearer(answer, from.host);
      this.#owner.onAnswered(response, from, nowMs);
      transaction.context.onResponse(response);
    } else transaction.context.onFailure(answer);
    return true;
  }

  /** Drops all pending queries without calling their handlers. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#transactions.clear();
  }

  /**
   * Only moves the timer earlier. A needless wake-up is cheaper than resetting the timer for each response.
   */
  #wakeBy(deadlineMs: number, nowMs: number): void {
    if (this.#isClosed || this.#timerAtMs <= deadlineMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = deadlineMs;
    this.#timer = this.#clock.setTimer(Math.max(deadlineMs - nowMs, 0), this.#onTimer);
  }

  #wake(): void {
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    const nowMs = this.#clock.now();
    const { slow, failed } = this.#transactions.expire(nowMs);
    for (const { context } of slow) context.onSlow?.();
    for (const { address, context } of failed) {
      context.onFailure();
      this.#owner.onUnanswered(address);
    }
    const deadlineMs = this.#transactions.nextDeadlineMs();
    if (deadlineMs !== undefined) this.#wakeBy(deadlineMs, nowMs);
  }
}
