/** Search for torrents by name. See docs/how-to/search.md#how-the-index-works. SQLite loads only when a store opens. */
export { type Announcer, startAnnouncer } from './announcer.ts';
export { type CrawlOptions, type CrawlResult, crawlDht } from './crawler.ts';
export { IndexError, type IndexErrorCode } from './errors.ts';
export { type IndexNode, type IndexNodeOptions, type IndexStats, startIndexNode } from './index-node.ts';
export type { IndexRow, SearchPage } from './row.ts';
export { type SearchAnswer, type SearchOptions, searchIndex } from './search-index.ts';
export { type IndexStore, type IndexStoreOptions, openIndexStore } from './store.ts';
export { parseQuery } from './words.ts';
