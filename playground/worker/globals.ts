/** The bundler puts these in place of the globals with the same names. */
export { Request, Response } from './http-messages.ts';
export { setImmediate } from './set-immediate.ts';

/** The worker adds `node:sqlite` if a cluster has index nodes. */
export const builtinModules: Record<string, unknown> = {};

export const process = { getBuiltinModule: (name: string) => builtinModules[name] };
