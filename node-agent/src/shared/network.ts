/** Lets an agent use the network of its node from outside. The network helper makes the connections there. */
import { rm } from 'node:fs/promises';
import type { AgentConfig } from '@skep/contract';
import type { Address, Host, Http } from '@skep/host';
import type { NodeHost } from '@skep/host/node';
import { connectHelper, type HelperConnection } from '../kernel/connect.ts';
import type { NetworkHelper } from '../kernel/kernel-network.ts';
import type { Holder } from './holder.ts';

/** Opens a connection to the helper, whose requests apply to the holder's network. */
export async function helperIn(holder: Holder): Promise<HelperConnection> {
  const helper = await connectHelper(process.pid);
  try {
    await helper.ask({ enter: { pid: holder.process.pid, link: holder.link } });
    return helper;
  } catch (error) {
    helper.close();
    throw error;
  }
}

/** Whether a port of the node accepts connections. A probe can hang, so it has its own connection to the helper. */
export async function acceptsIn(holder: Holder, address: Address): Promise<boolean> {
  try {
    const helper = await helperIn(holder);
    await helper.ask({ connect: address }).finally(() => helper.close());
    return true;
  } catch {
    return false;
  }
}

/** Returns a Host whose `http.fetch` and `http.serve` work in the node. Calls to the control API still go directly. */
export function withHttpIn(helper: NetworkHelper, host: NodeHost, config: AgentConfig): Host {
  const api = new URL(config.apiUrl).origin;
  const fileOf = (name: string) => `${config.dataDirectory}/${name}.socket`;
  /** The socket file that leads to each origin. */
  const relays = new Map<string, Promise<string>>();

  async function relayTo({ hostname, port }: URL): Promise<string> {
    const file = fileOf(`relay-${relays.size}`);
    // The slot's previous machine may have left it.
    await rm(file, { force: true });
    await helper.ask({ forward: [file, { host: hostname, port: Number(port || 80) }] });
    return file;
  }

  const http: Http = {
    ...host.http,
    async fetch(text, init) {
      const url = new URL(text);
      if (url.origin === api) return host.http.fetch(text, init);
      if (!relays.has(url.origin)) relays.set(url.origin, relayTo(url));
      return host.http.fetch(text, { ...init, socketFile: await relays.get(url.origin)! });
    },
    async serve(local, handler, options) {
      // The previous machine's agent may still be closing, and would then remove a file of the same name.
      const file = fileOf(`${local.port}-${config.generation}.${config.attempt}`);
      const { close } = await host.serveSocketFile(file, handler, options);
      await helper.ask({ forward: [local, file] });
      return { local, close };
    },
  };
  return { ...host, http };
}
