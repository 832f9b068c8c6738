/** Serves the tracker on the bootstrap nodes of a cluster with a mix of clients. */
import type { HttpServer } from '@skep/p2p-core/host';
import { createTracker } from '../clients/tracker.ts';
import type { Service, ServiceContext } from './service.ts';

export function createTrackerService({ config, host }: ServiceContext): Service | undefined {
  if (!config.hasClients || config.role !== 'bootstrap') return undefined;
  let server: HttpServer | undefined;
  return {
    async apply() {
      server ??= await host.http.serve(
        { host: config.listen.host, port: config.healthPort },
        createTracker(host),
      );
    },
    isReady: () => server !== undefined,
    close: () => server?.close(),
  };
}
