/** The calls that a person makes in a playground. A page can import this module without the simulator. */

/** A call of the control API. `path` includes the query, and `body` is JSON. */
export interface ApiCall {
  readonly method: string;
  readonly path: string;
  readonly body?: string | undefined;
}

/** A call that affects the run, with its virtual time. */
export interface Change extends ApiCall {
  readonly atMs: number;
}

/** Whether a call can affect the run. Some reads do, because the control API has to ask a node. */
export const isChange = ({ method, path }: ApiCall): boolean =>
  method !== 'GET' || /\/(reputation|search|blocked)(\?|$)/.test(path);
