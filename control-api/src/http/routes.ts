/**
 * Builds the routes from the endpoint table. Each route authorises the caller, validates the request and
 * calls its handler. Every error becomes a problem document.
 */
import {
  type Access,
  AGENT_HEADER,
  type Endpoint,
  type EndpointName,
  endpoints,
  isTokenRole,
  LAMPORT_HEADER,
  lamportOf,
  parseAgentHeader,
} from '@skep/contract';
import { formatAnswerLine, parseReportLine } from '@skep/contract/api/shared-reports';
import { parseLamport } from '@skep/contract/events/lamport';
import { openApiDocument } from '@skep/contract/openapi/document';
import type { Clock, Compute, HttpHandler } from '@skep/host';
import { Hono } from 'hono';
import { compress } from 'hono/compress';
import { hashText } from '../access/credentials.ts';
import { Allowance } from '../agents/allowance.ts';
import type { Clusters } from '../clusters/clusters.ts';
import { ProblemError, tooMany } from '../decisions/state/problem-error.ts';
import type { MachineRow } from '../decisions/state/rows.ts';
import { inChunks, type Pages, type SwaggerUiFile, swaggerUiFiles } from '../page/pages.ts';
import { type AccessComponents, createGuard, noToken } from './guard.ts';
import type { Call, CallRequest, Handlers } from './handler-types.ts';
import { problemResponse, refusalOf } from './problems.ts';
import { type BodyLimits, type ParsedRequest, parseRequest, parseText } from './requests.ts';

export interface RouteComponents extends AccessComponents {
  readonly clock: Clock;
  readonly compute: Compute;
  readonly clusters: Clusters;
  readonly handlers: Handlers;
  readonly pages: Pages | undefined;
}

export interface RouteOptions {
  readonly version: string;
  /** Omits the pages and the OpenAPI document, so that only the health check is public. */
  readonly isClosed?: boolean;
  /** Receives internal errors and store errors. */
  readonly onError: (message: string) => void;
}

const DEFAULT_BODY_BYTES = 1024 * 1024;
const bodyBytes: Partial<Record<EndpointName, number>> = {
  // Small, because the body is read before the sender is authenticated.
  join: 4 * 1024,
  signIn: 1024,
  requestLease: 4 * 1024,
  requestRedeployment: 4 * 1024,
  // Large, because the body contains a .torrent file in base64.
  addTorrent: 16 * 1024 * 1024,
  importTorrent: 16 * 1024 * 1024,
  addDownload: 16 * 1024 * 1024,
  uploadPart: 5 * 1024 * 1024,
};
/**
 * Rate limit per machine, in bytes. Each request costs `REQUEST_COST` plus the size of its body. This allows
 * 50 small requests or two 1 MB reports per second, and a burst of ten times as many. A correct agent sends
 * only a few requests per second.
 */
const requestAllowance = { perSecond: 2_000_000, burst: 20_000_000 };
const REQUEST_COST = 40_000;
/** Callers whose requests and responses carry Lamport timestamps. */
const usesLamport: ReadonlySet<Access> = new Set(['agent', 'joiner']);

/** A report line that is cut off here still has a body that is too large. */
export const MAX_REPORT_LINE = DEFAULT_BODY_BYTES + 1024;

/** A request, whether it came by HTTP or on a shared connection. */
interface Incoming {
  readonly token: string | undefined;
  readonly lamport: number | undefined;
  readonly agentHeader?: string | null;
  readonly params: Readonly<Record<string, string>>;
  /** The handler of reports uses only the signal. */
  readonly request: Pick<Request, 'signal'>;
  parse(limits: BodyLimits): ParsedRequest | Promise<ParsedRequest>;
}

/** The handler's answer, or the response for an error. `lamport` is the timestamp to send with either. */
interface Outcome {
  readonly answer?: unknown;
  readonly problem?: Response;
  readonly lamport?: number;
}

export interface Routes {
  readonly handler: HttpHandler;
  /** The endpoint `report`, with the lines of contract/src/api/shared-reports.ts instead of HTTP. Never rejects. */
  answerReportLine(line: string, signal: AbortSignal): Promise<string>;
}

/** Returns a function that authorises a request, applies the limits and calls the handler. It never rejects. */
function createDispatcher(components: RouteComponents, options: RouteOptions) {
  const { clusters, handlers } = components;
  const failure = createErrorHandler(options.onError);
  const guard = createGuard(components);
  const requests = new Allowance(components.clock, requestAllowance);

  async function dispatch(
    name: EndpointName,
    { token, lamport, agentHeader, params, request, parse }: Incoming,
  ): Promise<Outcome> {
    const { access } = endpoints[name];
    const handler = handlers[name] as unknown as (call: Call) => Promise<unknown>;
    const maxBodyBytes = bodyBytes[name] ?? DEFAULT_BODY_BYTES;
    if (isTokenRole(access)) {
      const answer = await guard({
        name,
        token,
        params,
        request: request as CallRequest,
        parse: () => parse({ maxBodyBytes, isUntrusted: false }),
        act: (call) => handler({ ...call, isAdmin: call.caller.role === 'admin' } as unknown as Call),
      });
      return { answer };
    }
    const machine = access === 'agent' ? machineOf(components, token, params.cluster) : undefined;
    const record = clusters.byName(params.cluster ?? '');
    const spend = (cost: number): void => {
      if (record === undefined || machine === undefined) return;
      const left = requests.left(record, machine);
      requests.spend(record, machine, cost);
      if (left < 0) throw tooMany(machine, -left / requestAllowance.perSecond);
    };
    const act = async (): Promise<Outcome> => {
      spend(REQUEST_COST);
      const parsed = await parse({ maxBodyBytes, charge: spend, isUntrusted: machine !== undefined });
      // Check again: the cluster or the machine may have been replaced while the body arrived.
      const caller = machine && machineOf(components, token, params.cluster);
      const call = {
        ...parsed,
        machine: caller,
        agent: parseAgentHeader(agentHeader),
        isAdmin: false,
        request,
      };
      return { answer: await handler(call as unknown as Call) };
    };
    if (record === undefined || !usesLamport.has(access)) return act();
    // A joining agent's timestamp is merged only after its join secret has been verified.
    if (machine !== undefined) clusters.receiveLamport(record, lamport);
    const outcome = await act().catch(refuse);
    if (machine === undefined && outcome.problem === undefined) clusters.receiveLamport(record, lamport);
    return { ...outcome, lamport: clusters.sendLamport(record) };
  }

  const refuse = (error: Error): Outcome => ({ problem: failure(error) });
  return (name: EndpointName, incoming: Incoming) => dispatch(name, incoming).catch(refuse);
}

export function createRoutes(components: RouteComponents, options: RouteOptions): Routes {
  const { pages } = components;
  const app = new Hono();
  const dispatch = createDispatcher(components, options);
  const methods = new Map<string, string[]>();
  // The logs and the tables of a run are large, and shrink to a fraction.
  app.use('/v1/runs/*', compress());

  for (const [name, endpoint] of Object.entries(endpoints) as [EndpointName, Endpoint][]) {
    const path = endpoint.path.replace(/\{(\w+)\}/g, ':$1');
    methods.set(path, [...(methods.get(path) ?? []), endpoint.method]);
    app.on(endpoint.method, path, async (context) => {
      const request = context.req.raw;
      const params = context.req.param() as Record<string, string>;
      const { answer, problem, lamport } = await dispatch(name, {
        token: bearerToken(request.headers.get('authorization') ?? ''),
        lamport: lamportOf(request.headers),
        agentHeader: request.headers.get(AGENT_HEADER),
        params,
        request,
        parse: (limits) => parseRequest(endpoint, request, params, limits),
      });
      const response = problem ?? respond(endpoint, answer);
      if (lamport !== undefined) response.headers.set(LAMPORT_HEADER, String(lamport));
      return response;
    });
  }
  for (const [path, answer] of options.isClosed ? [] : documentsOf(options.version, pages)) {
    app.get(path, answer);
    methods.set(path, ['GET']);
  }
  for (const [path, allowed] of methods) {
    app.all(path, (context) =>
      problemResponse(
        {
          code: 'method-not-allowed',
          detail: `${context.req.method} is not allowed here. Use ${allowed.join(' or ')}.`,
        },
        { allow: allowed.join(', ') },
      ),
    );
  }
  app.notFound((context) =>
    problemResponse({ code: 'not-found', detail: `Unknown path ${context.req.path}. See /docs.` }),
  );
  app.onError(createErrorHandler(options.onError));

  async function answerReportLine(line: string, signal: AbortSignal): Promise<string> {
    const { cluster, token, lamport, body } = parseReportLine(line);
    const params = { cluster };
    const outcome = await dispatch('report', {
      token,
      lamport: parseLamport(lamport),
      params,
      request: { signal },
      parse: (limits) => parseText(endpoints.report, body, params, limits),
    });
    return formatAnswerLine({
      status: String(outcome.problem?.status ?? endpoints.report.status),
      lamport: String(outcome.lamport ?? ''),
      body: (await outcome.problem?.text()) ?? JSON.stringify(outcome.answer),
    });
  }
  return { handler: (request) => app.fetch(request), answerReportLine };
}

/** The static documents. They are public because they contain no cluster data. */
function documentsOf(
  version: string,
  pages: Pages | undefined,
): readonly (readonly [path: string, answer: () => Response | Promise<Response>])[] {
  let document: Uint8Array | undefined;
  const openApi = () => {
    document ??= new TextEncoder().encode(JSON.stringify(openApiDocument(version)));
    return new Response(inChunks(document), { headers: { 'content-type': 'application/json' } });
  };
  return [
    ['/openapi.json', openApi],
    ...(pages === undefined
      ? []
      : ([
          ['/', pages.dashboard],
          ['/docs', pages.docs],
          ...Object.keys(swaggerUiFiles).map(
            (name) => [`/docs/${name}`, () => pages.swaggerUi(name as SwaggerUiFile)] as const,
          ),
        ] as const)),
  ];
}

/** Converts errors to problem documents, and reports internal and store errors to `onError`. */
function createErrorHandler(onError: (message: string) => void): (error: Error) => Response {
  return (error) => {
    const refusal = refusalOf(error);
    if (error instanceof ProblemError) return problemResponse(refusal, error.headers);
    if (refusal.code === 'store-unavailable') onError(error.message);
    if (refusal.code === 'internal') onError(error.stack ?? error.message);
    return problemResponse(refusal);
  };
}

const bearerToken = (authorization: string) => /^Bearer +([\x21-\x7e]{1,512})$/i.exec(authorization)?.[1];

/** The machine that has this token. Throws ProblemError. */
function machineOf(components: RouteComponents, token: string | undefined, cluster = ''): MachineRow {
  const { compute, clusters, tokens, signIns } = components;
  if (token === undefined) throw noToken();
  const hash = hashText(compute, token);
  const record = clusters.byName(cluster);
  const machine = record?.machineByToken(hash);
  if (machine !== undefined) return machine;
  if (tokens.grantOf(hash) ?? signIns.grantOf(hash))
    throw new ProblemError({ code: 'forbidden', detail: 'this endpoint requires an agent token' });
  // With `not-found`, the agent learns that its cluster was deleted.
  if (record === undefined)
    throw new ProblemError({ code: 'not-found', detail: `there is no cluster ${cluster}` });
  throw new ProblemError({ code: 'unauthorized', detail: 'Unknown token. Join the cluster first.' });
}

function respond(endpoint: Endpoint, answer: unknown): Response {
  const headers = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' };
  if (endpoint.response === 'none') return new Response(null, { status: endpoint.status, headers });
  if (answer instanceof Response) {
    for (const [name, value] of Object.entries(headers)) answer.headers.set(name, value);
    return answer;
  }
  return new Response(JSON.stringify(answer), {
    status: endpoint.status,
    headers: { ...headers, 'content-type': 'application/json' },
  });
}
