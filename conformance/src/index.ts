/** The conformance suite for BitTorrent clients. `cli/src/commands/torrent/check.ts` is its command. */
export { type Case, runCase } from './case.ts';
export { cases } from './cases/index.ts';
export { type KnownClient, knownClients } from './clients.ts';
export * from './report.ts';
export { type Result, runSuite, withPrerequisites } from './suite.ts';
