/** Runs a replica of the search index on an index node. */
import { fromHex } from '@skep/host/bytes';
import type { IndexNode } from '@skep/p2p-core/search';
import type { Service, ServiceContext } from '../ports/service.ts';

export function createIndexNodeService({ config, host, loadSearch }: ServiceContext): Service | undefined {
  if (config.role !== 'index') return undefined;
  const path = `${config.dataDirectory}/index.sqlite`;
  let index: IndexNode | undefined;
  let isClosed = false;
  return {
    async apply(commands) {
      const command = commands.find((each) => each.kind === 'serve-index');
      if (command === undefined || isClosed) return;
      if (index === undefined) {
        const started = await (await loadSearch()).startIndexNode(
          { host },
          { listen: command.listen, path, memoryBytes: config.memoryBytes },
        );
        if (isClosed) return started.close();
        index = started;
      }
      index.setExempt(command.exempt, command.exemptTorrents);
      index.setPartners(command.partners);
      await index.setBlocked(command.blocked.map((infoHash) => fromHex(infoHash)!));
    },
    report() {
      if (index === undefined || isClosed) return {};
      const { rows, isCaughtUp } = index.stats();
      return { index: { rows, isCaughtUp } };
    },
    isReady: () => index !== undefined,
    close() {
      isClosed = true;
      return index?.close();
    },
  };
}
