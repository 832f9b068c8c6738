/** Passes the public addresses of an open cluster to the kernel's rules, and to the DHT of an open node. */
import type { Dht } from '@skep/p2p-core/discovery/dht';
import type { MachineContext, Service } from '../ports/service.ts';

export function createPublicAddressService({ kernel }: MachineContext, dht?: Dht): Service {
  return {
    apply(commands) {
      const command = commands.find((each) => each.kind === 'use-public-addresses');
      if (command === undefined) return undefined;
      const { publicHosts, openPorts } = command;
      dht?.setPublicHosts(new Map(Object.entries(publicHosts)));
      // `kernel.lost` reports a failure.
      return kernel?.setPublicNetwork({ publicHosts, openPorts }).catch(() => undefined);
    },
    close() {},
  };
}
