/** Serves the tracker on the bootstrap nodes of a cluster with a mix of clients. */
import type { HttpServer } from '@skep/host';
import { memoryBudget } from '@skep/host/memory-budget';
import { Tracker } from '../clients/tracker.ts';
import type { Service, ServiceContext } from '../ports/service.ts';

export function createTrackerService({ config, host }: ServiceContext): Service | undefined {
  if (!config.hasClients || config.role !== 'bootstrap') return undefined;
  const tracker = new Tracker(host);
  let server: HttpServer | undefined;
  return {
    async apply(commands) {
      for (const command of commands) if (command.kind === 'serve-tracker') tracker.allow(command);
      server ??= await host.http.serve(
        { host: config.listen.host, port: config.healthPort },
        (request) => tracker.answer(request),
        { maxConnections: memoryBudget(config.memoryBytes).trackerConnections },
      );
    },
    isReady: () => server !== undefined,
    close: () => server?.close(),
  };
}
