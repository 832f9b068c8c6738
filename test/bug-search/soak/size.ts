/** Chooses the size of a search: a small one for the test suite, and a large one for `npm run soak -- properties`. */
export const sized = <T>(inSuite: T, inSoak: T): T => (process.env.SKEP_SOAK === '1' ? inSoak : inSuite);
