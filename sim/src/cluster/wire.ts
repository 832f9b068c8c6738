/**
 * Observes agents' requests to the control API, and the responses. Invariants use this to verify that old
 * terms and generations are rejected, without trusting the control API's own checks. Requests pass through
 * here before they reach any hook.
 */
import type { JoinRequest, MachineId, Report } from '@skep/contract';
import type { Address, HttpHandler } from '@skep/host';

export type AgentRequest = {
  /** The uid of the cluster that the sender was launched for. It comes from the fleet, not the request. */
  readonly uid: string;
  readonly machine: MachineId;
} & (
  | { readonly kind: 'join' }
  | {
      readonly kind: 'report';
      readonly attempt: number;
      readonly authorization: string;
      readonly revision: string;
      readonly ring: Report['ring'];
    }
  | { readonly kind: 'lease'; readonly term: number }
  | {
      readonly kind: 'redeployment';
      readonly term: number;
      readonly slot: string;
      readonly generation: number;
    }
);

/** An agent's request and its response. */
export interface Exchange {
  readonly request: AgentRequest;
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: the response body depends on the endpoint.
  readonly answer: any;
}

/** HTTP middleware. */
export type Layer = (handler: HttpHandler) => HttpHandler;

export interface WireOptions {
  readonly now: () => number;
  /** Returns the cluster uid of the machine at an address, or undefined if no machine has booted there. */
  readonly uidAt: (host: string) => string | undefined;
}

export class Wire {
  /** By Authorization header. */
  readonly #machines = new Map<string, MachineId>();
  /** By cluster and machine. */
  readonly #tokens = new Map<string, string>();
  readonly #dropUntilMs = new Map<string, number>();
  readonly #options: WireOptions;

  constructor(options: WireOptions) {
    this.#options = options;
  }

  /** The Authorization header that a machine last used. */
  authorizationOf(uid: string | undefined, machine: string): string | undefined {
    return this.#tokens.get(`${uid} ${machine}`);
  }

  /** Replaces the responses to a slot's reports and redeployment requests with a 502 error for `forMs`. */
  dropResponses(slot: string, forMs: number): void {
    this.#dropUntilMs.set(slot, this.#options.now() + forMs);
  }

  /** Calls `onArrival` for each agent request. `onArrival` may return a callback for the response. */
  layer(onArrival: (request: AgentRequest) => ((exchange: Exchange) => void) | undefined): Layer {
    return (handler) => async (request, remote) => {
      const parsed = await this.read(request, remote);
      if (parsed === undefined) return handler(request, remote);
      const onAnswer = onArrival(parsed);
      const response = await handler(request, remote);
      if (onAnswer !== undefined) {
        const answer = await response
          .clone()
          .json()
          .catch(() => undefined);
        onAnswer({ request: parsed, status: response.status, answer });
      }
      const isExempt = parsed.kind === 'lease' || parsed.kind === 'join';
      const isLost = !isExempt && (this.#dropUntilMs.get(parsed.machine.slot) ?? 0) > this.#options.now();
      return isLost ? new Response('lost', { status: 502 }) : response;
    };
  }

  /** Parses an agent's request without consuming its body. Returns undefined for other requests. */
  async read(request: Request, remote: Address): Promise<AgentRequest | undefined> {
    const uid = this.#options.uidAt(remote.host);
    const path = new URL(request.url).pathname.split('/').at(-1) ?? '';
    if (uid === undefined || agentMethods[path] !== request.method) return undefined;
    // biome-ignore lint/suspicious/noExplicitAny: our own agents send bodies that match the contract.
    const body: any = await request
      .clone()
      .json()
      .catch(() => undefined);
    if (body === undefined) return undefined;
    if (path === 'join') return { kind: 'join', uid, machine: (body as JoinRequest).machine };
    const authorization = request.headers.get('authorization');
    if (authorization === null) return undefined;
    if (path === 'reports') {
      const { machine, attempt, revision, ring } = body as Report;
      this.#machines.set(authorization, machine);
      this.#tokens.set(`${uid} ${machine.slot}@${machine.generation}`, authorization);
      return { kind: 'report', uid, machine, attempt, authorization, revision, ring };
    }
    const machine = this.#machines.get(authorization);
    if (machine === undefined) return undefined;
    const { term, slot, generation } = body;
    if (path === 'lease') return { kind: 'lease', uid, machine, term };
    return { kind: 'redeployment', uid, machine, term, slot, generation };
  }
}

/** The HTTP method of each agent endpoint, by last path segment. */
const agentMethods: Readonly<Record<string, string>> = {
  join: 'POST',
  reports: 'POST',
  lease: 'PUT',
  redeployments: 'POST',
};
