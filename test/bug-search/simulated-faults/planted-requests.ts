/** Planted faults that rewrite requests to bypass the control API's checks, or that falsify its responses. */
import { type Command, LAMPORT_HEADER, type ReportAnswer } from '@skep/contract';
import type { AgentRequest, ClusterWorld, Layer } from '@skep/sim';

interface Forged {
  readonly authorization?: string | undefined;
  readonly body: Readonly<Record<string, unknown>>;
}

type Forge = (world: ClusterWorld, parsed: AgentRequest) => Forged | undefined;

/** Rewrites agents' requests with `forge`. */
export function forging(world: ClusterWorld, forge: Forge): Layer {
  return (handler) => async (request, remote) => {
    const parsed = await world.wire.read(request, remote);
    const forged = parsed === undefined ? undefined : forge(world, parsed);
    if (parsed === undefined || forged === undefined) return handler(request, remote);
    const response = await handler(await rewritten(request, forged), remote);
    return parsed.kind === 'lease' ? withTerm(response, parsed.term) : response;
  };
}

/** Rewrites an old leader's request to use the current lease holder and term. */
export function withCurrentTerm(world: ClusterWorld, parsed: AgentRequest): Forged | undefined {
  const { lease, uid } = world.ledger;
  if (parsed.kind === 'report' || parsed.kind === 'join') return undefined;
  if (lease?.holder?.kind !== 'machine' || parsed.term >= lease.term) return undefined;
  const { slot, generation } = lease.holder;
  const authorization = world.wire.authorizationOf(uid, `${slot}@${generation}`);
  if (authorization === undefined) return undefined;
  const { term } = lease;
  if (parsed.kind === 'redeployment') return { authorization, body: { term } };
  return { authorization, body: { term, action: 'renew', holder: { slot, generation } } };
}

/** Replaces an old generation with the current one, for either the sender or the redeployment target. */
export function withCurrentGeneration(world: ClusterWorld, parsed: AgentRequest): Forged | undefined {
  const current = (slot: string) => world.ledger.slots.get(slot)?.generation;
  const { slot, generation } = parsed.machine;
  const own = current(slot);
  if (parsed.kind === 'join') return undefined;
  if (parsed.kind === 'redeployment') {
    const target = current(parsed.slot);
    return target === undefined || target === parsed.generation
      ? undefined
      : { body: { generation: target } };
  }
  if (own === undefined || own === generation) return undefined;
  const authorization = world.wire.authorizationOf(world.ledger.uid, `${slot}@${own}`);
  const row = world.ledger.machine(slot, own);
  if (authorization === undefined || row === undefined) return undefined;
  const machine = { slot, generation: own };
  return parsed.kind === 'lease'
    ? { authorization, body: { holder: machine } }
    : { authorization, body: { machine, attempt: row.attempt } };
}

/** Gives a machine of a deleted cluster the credential of the current machine with the same name. */
export function withCurrentCluster(world: ClusterWorld, parsed: AgentRequest): Forged | undefined {
  const { uid } = world.ledger;
  const { slot, generation } = parsed.machine;
  if (parsed.kind === 'join' || uid === undefined || parsed.uid === uid) return undefined;
  const authorization = world.wire.authorizationOf(uid, `${slot}@${generation}`);
  const row = world.ledger.machine(slot, generation);
  if (authorization === undefined || row === undefined) return undefined;
  return { authorization, body: parsed.kind === 'report' ? { attempt: row.attempt } : {} };
}

/** Makes every ring member report the current configuration version. */
export function withCurrentRing(world: ClusterWorld, parsed: AgentRequest): Forged | undefined {
  const { ring } = world.ledger;
  if (parsed.kind !== 'report' || parsed.ring === undefined || ring === undefined) return undefined;
  return { body: { ring: { ...parsed.ring, configurationVersion: ring.version } } };
}

const LEASE_STRETCH = 6;

/** Reports a much longer lease to the leader than the control API granted. */
export const grantsLongLeases: Layer = rewritingResponses('lease', (answer) =>
  answer.granted === true ? { ...answer, durationMs: answer.durationMs * LEASE_STRETCH } : answer,
);

/** Sends each node a ring configuration in which it is the only voter. */
export const electsItself: Layer = rewritingResponses('reports', (answer, request) =>
  withMembers(answer, (member) => ({ ...member, voter: member.slot === request.machine.slot })),
);

/** Sends each node a ring configuration in which all members were admitted in term 0. */
export const hidesAdmission: Layer = rewritingResponses('reports', (answer) =>
  withMembers(answer, (member) => ({ ...member, admittedAtTerm: 0 })),
);

const noBudget = { redeploymentsPerSlot: 100, redeploymentsPerCluster: 1_000 };

export const withoutBudgets: Layer = (handler) => async (request, remote) =>
  request.method === 'POST' && lastSegment(request) === 'clusters'
    ? handler(await rewritten(request, { body: noBudget }), remote)
    : handler(request, remote);

/** Removes the Lamport timestamp of each agent request, but not the timestamps of the events in it. */
export const hidesStamps: Layer = (handler) => async (request, remote) => {
  if (request.method === 'GET' || !agentPaths.has(lastSegment(request))) return handler(request, remote);
  const body = lastSegment(request) === 'reports' ? { lamport: 0 } : {};
  const unstamped = await rewritten(request, { body });
  unstamped.headers.delete(LAMPORT_HEADER);
  return handler(unstamped, remote);
};

/** Lets a machine join again with a new credential, by substituting the credential that it first used. */
export function acceptsAnyCredential(): Layer {
  /** The first credential of each machine: the hash from its join request, and its Authorization header. */
  const first = new Map<string, { tokenSha256: string; authorization?: string }>();
  /** Machine names by Authorization header. */
  const machines = new Map<string, string>();
  return (handler) => async (request, remote) => {
    const last = lastSegment(request);
    if (request.method === 'GET' || (last !== 'join' && !agentPaths.has(last)))
      return handler(request, remote);
    // biome-ignore lint/suspicious/noExplicitAny: our own agents send bodies that match the contract.
    const body: any = await request.clone().json();
    if (last === 'join') {
      const name = nameOf(body.machine, body.attempt);
      const known = first.get(name);
      if (known !== undefined) {
        return handler(await rewritten(request, { body: { tokenSha256: known.tokenSha256 } }), remote);
      }
      const response = await handler(request, remote);
      if (response.ok) first.set(name, { tokenSha256: body.tokenSha256 });
      return response;
    }
    const authorization = request.headers.get('authorization') ?? '';
    if (last === 'reports') machines.set(authorization, nameOf(body.machine, body.attempt));
    const known = first.get(machines.get(authorization) ?? '');
    if (known === undefined) return handler(request, remote);
    known.authorization ??= authorization;
    return handler(await rewritten(request, { authorization: known.authorization, body: {} }), remote);
  };
}

const REPEAT_AFTER_MS = 1_500;

/** Removes all suspicions from the reports of ring members, and repeats the last report of a silent member. */
export function repeatsLastReports(world: ClusterWorld): Layer {
  const latest = new Map<string, Request>();
  return (handler) => async (request, remote) => {
    const parsed = await world.wire.read(request, remote);
    if (parsed?.kind !== 'report' || parsed.ring === undefined) return handler(request, remote);
    const forged = await rewritten(request, { body: { ring: { ...parsed.ring, suspected: [], dead: [] } } });
    const { clock } = world.control.host;
    latest.set(parsed.machine.slot, forged);
    const send = () => {
      clock.setTimer(REPEAT_AFTER_MS, () => {
        if (latest.get(parsed.machine.slot) === forged) void send();
      });
      return handler(forged.clone(), remote);
    };
    return send();
  };
}

const agentPaths: ReadonlySet<string> = new Set(['reports', 'lease', 'redeployments']);

function nameOf(machine: { slot: string; generation: number }, attempt: number): string {
  return `${machine.slot}@${machine.generation}.${attempt}`;
}

function lastSegment(request: Request): string {
  return new URL(request.url).pathname.split('/').at(-1)!;
}

// biome-ignore lint/suspicious/noExplicitAny: request and response bodies depend on the endpoint.
type Loose = any;

/** Rewrites the successful responses to requests whose last path segment is `path`. */
function rewritingResponses(path: string, rewrite: (answer: Loose, request: Loose) => Loose): Layer {
  return (handler) => async (request, remote) => {
    if (request.method === 'GET' || lastSegment(request) !== path) return handler(request, remote);
    const parsed = await request.clone().json();
    const response = await handler(request, remote);
    if (!response.ok) return response;
    return withBody(response, rewrite(await response.json(), parsed));
  };
}

/** Calls `read` for each command that the control API sends to a machine. */
export function readingCommands(read: (command: Command) => void): Layer {
  return rewritingResponses('reports', (answer: ReportAnswer) => {
    answer.commands?.forEach(read);
    return answer;
  });
}

function withMembers(answer: Loose, change: (member: Loose) => Loose): Loose {
  if (answer.commands === undefined) return answer;
  const commands = answer.commands.map((command: Loose) =>
    command.kind === 'form-ring'
      ? {
          ...command,
          configuration: {
            ...command.configuration,
            members: command.configuration.members.map(change),
          },
        }
      : command,
  );
  return { ...answer, commands };
}

async function rewritten(request: Request, { authorization, body }: Forged): Promise<Request> {
  const headers = new Headers(request.headers);
  if (authorization !== undefined) headers.set('authorization', authorization);
  const text = JSON.stringify({ ...((await request.json()) as object), ...body });
  headers.delete('content-length');
  return new Request(request.url, { method: request.method, headers, body: text, signal: request.signal });
}

/** Puts the originally requested term into a lease grant, so that the agent does not notice the forgery. */
async function withTerm(response: Response, term: number): Promise<Response> {
  if (!response.ok) return response;
  const answer = (await response.json()) as { granted: boolean };
  return withBody(response, answer.granted ? { ...answer, term } : answer);
}

/** Replaces the body. Keeps the status and the headers, including the Lamport timestamp. */
function withBody(response: Response, body: unknown): Response {
  const { status } = response;
  const headers = new Headers(response.headers);
  headers.delete('content-length');
  return Response.json(body, { status, headers });
}
