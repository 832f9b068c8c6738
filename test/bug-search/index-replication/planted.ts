/** Bugs that the invariants must find. Each one decorates the Host of every index node. */
import type { Database, Host } from '@skep/host';
import { decodeChanges } from '@skep/p2p-core/search/testing';
import { withDatabase, withExchanges, withHandler } from './world.ts';

export const plantedBugs = {
  /** Saves a cursor as soon as the changes are listed. */
  'cursor-before-rows'(host: Host): Host {
    let opened: Database;
    const remembering = withDatabase(host, (database) => {
      opened = database;
      return {};
    });
    return withExchanges(remembering, async ({ url, received }) => {
      if (url.pathname !== '/changes') return;
      const { store, next } = decodeChanges(received, Number(url.searchParams.get('width')));
      await opened.write([['REPLACE INTO cursors VALUES (?, ?, ?)', url.host, store, next]]);
    });
  },

  /** Continues from the highest change number that a row still has. */
  'reused-numbers': (host: Host): Host =>
    withDatabase(host, ({ read }) => ({
      read: (sql, ...values) =>
        read(sql.replace('max(last) AS n FROM uids', 'max(change) AS n FROM torrents'), ...values),
    })),

  /** Acknowledges an upload while its commit is on the way to the disk. Errors that come sooner still count. */
  'answer-before-sync': (host: Host): Host =>
    withHandler(host, (handler) => (request, remote) => {
      const answer = handler(request, remote);
      if (!request.url.endsWith('/info')) return answer;
      const early = new Promise<Response>((resolve) =>
        host.clock.setTimer(1, () => resolve(new Response(null, { status: 204 }))),
      );
      return Promise.race([answer, early]);
    }),
};

export type Planted = keyof typeof plantedBugs;
