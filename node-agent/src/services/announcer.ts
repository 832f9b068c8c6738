/** Announces the torrents that a peer seeds to the cluster's index nodes. */
import type { Announcer } from '@skep/p2p-core/search';
import type { Service, ServiceContext } from '../ports/service.ts';

export function createAnnouncerService({ host, node, loadSearch }: ServiceContext): Service {
  let announcer: Announcer | undefined;
  let known: readonly string[] = [];
  let isClosed = false;
  return {
    async apply(commands) {
      const nodes = commands.find((each) => each.kind === 'use-index')?.nodes ?? [];
      if (announcer === undefined && nodes.length === 0) return;
      const { startAnnouncer } = await loadSearch();
      if (isClosed) return;
      announcer ??= startAnnouncer({ host, node });
      announcer.setIndexNodes(nodes.map(({ address }) => address));
      // A replacement may keep its slot's address, but its disk may be empty.
      if (known.length > 0 && nodes.some(({ machine }) => !known.includes(machine)))
        announcer.announceAgain();
      known = nodes.map(({ machine }) => machine);
    },
    close() {
      isClosed = true;
      announcer?.close();
    },
  };
}
