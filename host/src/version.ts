import manifest from '../package.json' with { type: 'json' };

/** The version of all of Skep. Other clients, `skep --version` and the results of each run show it. */
export const version: string = manifest.version;
