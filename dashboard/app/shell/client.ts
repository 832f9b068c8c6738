/**
 * The typed client, without schemas. They would take almost half of the page's size, and slow its start. The
 * page comes from the control API itself, so both always have the same version.
 */
import type { ApiClient, Endpoints, Fetch, Problem } from '@skep/contract';
import { createClient, type Parser, type Route } from '@skep/contract/api/client';

/** The bundler derives this from the endpoint table. It leaves out the `response` of JSON endpoints. */
declare const SKEP_ROUTES: Record<keyof Endpoints, Omit<Route, 'response'> & { response?: string }>;

const json: Parser = { safeParse: (data) => ({ success: data !== undefined, data }) };
const problem: Parser<Problem> = {
  safeParse: (data) => ({ success: Object.hasOwn(data ?? {}, 'detail'), data: data as Problem }),
};
const routes = Object.fromEntries(
  Object.entries(SKEP_ROUTES).map(([name, route]) => [name, { response: json, ...route }]),
) as Record<keyof Endpoints, Route>;

/** Makes a path of the API relative, because a reverse proxy may serve it under a prefix such as /skep/. */
export const besidePage = (path: string): string => `.${path}`;

export const clientOver = (fetch: Fetch): ApiClient =>
  createClient<Endpoints>(routes, problem, { baseUrl: '', fetch });
