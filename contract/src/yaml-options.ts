/**
 * Options of the `yaml` package for every file that a user writes. Merge keys (`<<`) work. The limit allows an
 * alias for each slot of the largest cluster, but stops nested aliases that grow exponentially.
 */
export const yamlOptions = { merge: true, maxAliasCount: 20_000 } as const;
