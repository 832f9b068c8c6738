import manifest from '../package.json' with { type: 'json' };

/** The version of all of Skep. `npm run docs` copies it to the other files that must state it. */
export const version: string = manifest.version;

/** tools/build.ts defines this. */
declare const SKEP_BUILD: string | undefined;

/** A hash of the code. Code that runs without a build, as in a unit test, has the id `source`. */
export const build: string = typeof SKEP_BUILD === 'string' ? SKEP_BUILD : 'source';

/** The version with the build, in the form of Semantic Versioning. Each result records it. */
export const fullVersion = `${version}+${build}`;
