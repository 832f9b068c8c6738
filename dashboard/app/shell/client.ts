/**
 * The typed client, without schemas. They would take almost half of the page's size, and slow its start. The
 * page comes from the control API itself, so the two differ only if the page has stayed open through an upgrade.
 */
import type { ApiClient, Endpoint, Endpoints, Fetch, Problem } from '@skep/contract';
import { createClient, type Route } from '@skep/contract/api/client';
import type { Parser } from '@skep/contract/stored/unknown-fields';
import { version } from '@skep/contract/versions';

/** The bundler derives this from the endpoint table. It leaves out the `response` of JSON endpoints. */
declare const SKEP_ROUTES: Record<
  keyof Endpoints,
  Omit<Route, 'response'> & Pick<Endpoint, 'access'> & { response?: string }
>;

const json: Parser = { safeParse: (data) => ({ success: data !== undefined, data }) };
const problem: Parser<Problem> = {
  safeParse: (data) => ({ success: Object.hasOwn(data ?? {}, 'detail'), data: data as Problem }),
};
const routes = Object.fromEntries(
  Object.entries(SKEP_ROUTES).map(([name, route]) => [name, { response: json, ...route } as Route]),
) as Record<keyof Endpoints, Route>;

export const accessOf = (name: keyof Endpoints) => SKEP_ROUTES[name].access;

/** Makes a path of the API relative, because a reverse proxy may serve it under a prefix such as /skep/. */
export const besidePage = (path: string): string => `.${path}`;

const explainVersion = (theirs: string) =>
  `This page is from Skep ${version}, but the control API now runs ${theirs}. Reload the page.`;

export const clientOver = (fetch: Fetch): ApiClient =>
  createClient<Endpoints>(routes, problem, { baseUrl: '', fetch, explainVersion });
