/** The typed client of the whole control API. */
import { type ApiClientOptions, type ClientOf, createClient } from './client.ts';
import { type Endpoints, endpoints } from './endpoints.ts';
import { Problem } from './problem.ts';

export type ApiClient = ClientOf<Endpoints>;

export const createApiClient = (options: ApiClientOptions): ApiClient =>
  createClient<Endpoints>(endpoints, Problem, options);
